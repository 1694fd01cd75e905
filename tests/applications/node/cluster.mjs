// The cluster that applications.py provides to a program.
import { once } from "node:events";

export const uri = process.env.MONGODB_URI;

/** Resolves when the leader is dead, without waiting for an election. */
export async function killLeader() {
  console.log("kill the leader");
  await once(process.stdin, "data");
  process.stdin.destroy();
}
