// Preloaded into a program that uses `pg`: SIGKILL at moment number $KILL_AT. Each statement that is no `select` has
// two moments, before it is sent and before its answer arrives. So the kill lands in work, however busy the machine is.
const { Client } = require("pg");

let left = Number(process.env.KILL_AT);
const { query } = Client.prototype;

function moment() {
  left -= 1;
  if (left === 0) process.kill(process.pid, "SIGKILL");
}

Client.prototype.query = function (text, ...rest) {
  if (text.startsWith("select")) return query.call(this, text, ...rest);
  moment();
  const answer = query.call(this, text, ...rest);
  moment();
  return answer;
};
