// Made by scripts/package-entries.mjs, and kept in git for copies that are not compiled.
try {
  module.exports = require("../package/client-0.16.cjs");
} catch (error) {
  throw require("./not-compiled.cjs")(error);
}
// Never executed: Node reads here which names can be imported.
0 && (module.exports = {
  AccountFilterFlags,
  AccountFlags,
  CreateAccountError,
  CreateTransferError,
  Operation,
  QueryFilterFlags,
  TransferFlags,
  adaptClient,
  amount_max,
  createClient,
  id,
});
