// Made by scripts/package-entries.mjs, and kept in git for copies that are not compiled.
try {
  module.exports = require("../package/books.cjs");
} catch (error) {
  throw require("./not-compiled.cjs")(error);
}
// Never executed: Node reads here which names can be imported.
0 && (module.exports = {
  HistoryChanged,
  Refused,
  RequestError,
  add,
  compare,
  fromUnits,
  multiply,
  openBooks,
  split,
  subtract,
  toUnits,
});
