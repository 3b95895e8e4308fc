/** Recognizes files that users take for CSV, and says how to get one. */

/** Zip (xlsx, ods), gzip and xls files begin with these control characters. */
const isArchive = (head: string): boolean =>
  head.startsWith("PK\x03\x04") || head.startsWith("\x1f") || head[2] === "\x11";

const bankFormats: [string, RegExp][] = [
  ["an OFX file", /^\s*(?:OFXHEADER:|<OFX>|<\?xml[^>]*>\s*<\?OFX|<\?OFX)/i],
  ["a camt file", /^\s*<[\s\S]{0,2000}(?:camt\.05[234]|BkToCstmr)/],
  ["an MT940 file", /^:20:[\s\S]{0,500}^:6[01][FM]?:/m],
  ["a QIF file", /^\s*!(?:Type:|Account\b|Option:)/i],
];

/** @param wanted - What the command reads. Returns the rest of a sentence that begins with the file's name. */
export function otherFormatText(head: string, wanted: "journal" | "statement"): string | undefined {
  if (isArchive(head))
    return `is a workbook or an archive; save its sheet as "CSV UTF-8", or unpack it, and give that file`;
  if (/^\d{4}[-/.]\d\d?[-/.]\d[^,;\t|\n]* .{0,500}\r?\n[ \t]+[^\s\d]|^include \S/m.test(head)) {
    const command = wanted === "journal" ? "print" : "aregister ACCOUNT";
    return `is a plain-text journal; convert it with 'hledger -f FILE ${command} -O csv -o ${wanted}.csv', and give that file`;
  }
  const bankFormat = bankFormats.find(([, start]) => start.test(head))?.[0];
  if (bankFormat !== undefined) {
    return wanted === "journal"
      ? `is ${bankFormat}, which is a bank's statement and no journal; export the journal as CSV from your accounting program, or download the statement as CSV and give it to 'pacioli books reconcile'`
      : `is ${bankFormat}, but only CSV is read; download the statement as CSV, or convert it to CSV with the columns Date, Amount and Description`;
  }
  if (/^\s*<(?:!doctype html|html|table)\b|^\s*<\?xml[\s\S]{0,500}<Workbook/i.test(head))
    return `is a web page or a workbook; open it in a spreadsheet, save it as "CSV UTF-8", and give that file`;
  if (/^%PDF|^\s*<\?xml|^\s*\[?\s*\{\s*"/.test(head))
    return `is PDF, XML or JSON, but only CSV is read; export the ${wanted} as CSV, and give that file`;
  return undefined;
}
