// Made by scripts/package-entries.mjs, and kept in git for copies that are not compiled.
try {
  module.exports = require("../package/client.cjs");
} catch (error) {
  throw require("./not-compiled.cjs")(error);
}
// Never executed: Node reads here which names can be imported.
0 && (module.exports = {
  AccountFilterFlags,
  AccountFlags,
  ChangeEventType,
  CreateAccountStatus,
  CreateResults,
  CreateTransferStatus,
  ErrorCodes,
  HistoryChanged,
  Operation,
  QueryFilterFlags,
  RequestError,
  TransferBatch,
  TransferFlags,
  amount_max,
  batchEventsMax,
  createClient,
  formatAmount,
  id,
  inBatches,
  parseAmount,
});
