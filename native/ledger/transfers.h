// Kernels for batches of transfers: see src/core/transfer-kernels.ts, which also names their TypeScript twins.
//
// They handle only the common case and leave everything else to TypeScript. What they gain is mostly prefetching: a
// transfer needs five cache lines at random places, and JavaScript cannot ask for a line without waiting for it.
//
// Nothing here knows Node, allocates, or keeps state between calls. A hash table's content is not trusted: every probe
// is checked against the table's length.
#pragma once

#include <cstddef>
#include <cstdint>

#include "records.h"
#include "slots.h"

namespace pacioli {

// Words of a result and of an id.
constexpr size_t result_words = 4;
constexpr size_t transfer_id_words = 4;

// Events of one call that refers to accounts.
constexpr size_t block_events_max = 256;

// What `guess_accounts` and `confirm_accounts` give instead of a row.
constexpr double no_account = -1;
constexpr double unsure_account = -2;

// The hint for an event that TypeScript must look up itself.
constexpr int32_t no_hint = 1;

// Hashes the ids of events, and gives each a hint: see `probeIds`. Returns the flags of all events, or-ed.
uint32_t probe_ids(const uint32_t* events, size_t count, uint32_t seed, const Slots& active,
                   const Slots& sealed, int32_t* hashes, int32_t* hints);

// The accounts that a block of events names. A post or void names those of its pending transfer.
struct AccountSearch {
  const uint32_t* events;
  size_t count;
  // Per event: its pending transfer, or null.
  const uint32_t* const* holds;
  uint32_t seed;
  Slots slots;
  // Two per event: debit and credit.
  double* rows;
  uint32_t* ledgers;
};

// Writes the row of the first account with each id's hash.
void guess_accounts(const AccountSearch& search);

// Compares the ids with the guessed accounts, and copies their ledgers. accounts[i] is null where rows[i] is negative.
void confirm_accounts(const AccountSearch& search, uint32_t* const* accounts);

// Consecutive events, and the memory that receives them. All arrays have room for `count` events.
struct PlainRun {
  const uint32_t* events;
  size_t count;
  const int32_t* hashes;
  // Two per event. The first is not 0 if the id was used before this request.
  const double* references;
  // Two per event: debit and credit. Null: there is no such account, or its page must be touched first.
  uint32_t* const* accounts;
  // For a post or void: its pending transfer and that one's status. Null: unknown, or the page must be touched first.
  const uint32_t* const* holds;
  uint8_t* const* statuses;
  // The active generation of ids, and the reference that it gives to the first event.
  Slots slots;
  uint32_t* ids;
  int32_t first_reference;
  uint32_t* transfers;
  uint32_t* balances;
  uint32_t* results;
  uint64_t first_timestamp;
};

// Creates transfers until one is not plain or fails a check. It undoes a chain that is open there or at the end of the
// run. Returns how many it kept. For the others, only their places in `ids` and in the last three arrays may have changed.
size_t create_plain(const PlainRun& run);

}  // namespace pacioli
