// Stores each order in a transaction. With an argument, it also handles the errors of the client that it has taken.
const { setTimeout: sleep } = require("timers/promises");
const { Pool } = require("pg");

const note = (text) => console.log(`${Date.now() / 1000} ${text}`);
const noteError = (error) => note(error.message);
const pool = new Pool({ connectionString: process.env.DATABASE_URL });
pool.on("error", noteError);

async function store(number) {
  const client = await pool.connect();
  if (process.argv[2]) client.on("error", noteError);
  try {
    await client.query("begin");
    await client.query("insert into orders values ($1)", [number]);
    await sleep(200);
    await client.query("commit");
  } catch (error) {
    client.release(error);
    throw error;
  }
  client.off("error", noteError);
  client.release();
}

async function main() {
  for (let number = BigInt(Date.now()) * 1000000n; ; number++) {
    try {
      await store(number);
      note(`stored ${number}`);
    } catch (error) {
      noteError(error);
      await sleep(200);
    }
  }
}
main();
