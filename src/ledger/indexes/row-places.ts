/**
 * Finds a row in slabs of 2^shift rows each. A row number may exceed 32 bits, where `>>>` would truncate it. `&` is
 * still exact, and so is a multiplication by a power of two.
 */
export class RowPlaces {
  private readonly scale: number;
  private readonly mask: number;

  /** @param firstRow - The row at the start of the first slab. */
  constructor(
    shift: number,
    readonly firstRow = 0,
  ) {
    this.scale = 2 ** -shift;
    this.mask = 2 ** shift - 1;
  }

  slab(row: number): number {
    return ((row - this.firstRow) * this.scale) | 0;
  }

  /** The row's position in its slab. */
  index(row: number): number {
    return (row - this.firstRow) & this.mask;
  }
}
