// Stores five orders a second through a pool. With an argument, it handles the errors of idle connections.
const { setTimeout: sleep } = require("timers/promises");
const { Pool } = require("pg");

const note = (text) => console.log(`${Date.now() / 1000} ${text}`);
const pool = new Pool({ connectionString: process.env.DATABASE_URL });
if (process.argv[2]) pool.on("error", (error) => note(error.message));

async function main() {
  for (let number = BigInt(Date.now()) * 1000000n; ; number++) {
    await pool.query("insert into orders values ($1)", [number]).then(
      () => note(`stored ${number}`),
      (error) => note(error.message),
    );
    await sleep(200);
  }
}
main();
