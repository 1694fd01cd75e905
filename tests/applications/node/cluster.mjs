// The cluster that applications.py provides to a program.
import { once } from "node:events";
import { setTimeout } from "node:timers/promises";

// The driver starts to monitor a server 500 ms after it has connected. Until then it keeps choosing a router that has died.
const MONITORING_DELAY_MS = 1000;

export const uri = process.env.MONGODB_URI;

/** Resolves when the leader is dead, without waiting for an election. */
export async function killLeader() {
  await setTimeout(MONITORING_DELAY_MS);
  console.log("kill the leader");
  await once(process.stdin, "data");
  process.stdin.destroy();
}
