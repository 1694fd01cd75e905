// The cluster's states in words, in one place: the same word and colour wherever a member is shown.
//
//   standing(node, cluster)   { word, kind, text }
//   votes(cluster)            { voters, active, majority, failureTolerance }, as the node counts
//   quorumSummary(cluster)    the active voters and the failure tolerance, as a phrase
//   faultLabel(fault)         a fault in a few words, such as "disk stalled"
//   verdict(cluster, faults)  { kind, title, text, next }

import { counted } from "../../format.js";

export function standing(node) {
  if (node.status === "INACTIVE") return { word: "unreachable", kind: "bad", text: "not responding, or stopped" };
  if (node.status === "PAUSED") return { word: "paused", kind: "warn", text: "cannot be elected" };
  if (node.role === "LEADER") return { word: "leader", kind: "accent", text: "handles all writes" };
  if (node.role === "REPLICA") return { word: "replica", kind: "good", text: "serves reads and does not vote" };
  if (!node.voter) return { word: "joining", kind: "warn", text: "becomes a voter when it has caught up" };
  if (node.role === "CANDIDATE") return { word: "candidate", kind: "warn", text: "is requesting votes" };
  return { word: "follower", kind: "good", text: "replicates and votes" };
}

const FAULTS = { disk: "disk stalled", apply: "apply stalled", full_disk: "disk full", move: "waits at another URL" };

export const faultLabel = (fault) => (fault.kind === "link" ? `cannot call ${fault.peer}` : FAULTS[fault.kind] ?? fault.kind);

// "node2: disk stalled, and 2 more faults". It has no duration, because each new title is announced.
function faultSummary(faults) {
  const first = faults.find((fault) => fault.kind !== "link") ?? faults[0];
  const more = faults.length > 1 ? `, and ${counted(faults.length - 1, "more fault")}` : "";
  return `${first.node}${first.kind === "link" ? "" : ":"} ${faultLabel(first)}${more}`;
}

export const votes = (cluster) => ({ voters: 0, active: 0, majority: 1, failureTolerance: 0, ...cluster.quorum });

const activeVoters = (cluster) => `${votes(cluster).active} of ${counted(votes(cluster).voters, "voter")} active`;

// "3 of 3 voters active, can tolerate 1 failure"
export function quorumSummary(cluster) {
  const { failureTolerance } = votes(cluster);
  return `${activeVoters(cluster)}, ${failureTolerance ? `can tolerate ${counted(failureTolerance, "failure")}` : "cannot tolerate a failure"}`;
}

const names = (nodes) => nodes.map((n) => n.id).join(", ");

export function verdict(cluster, faults = []) {
  const said = (kind, title, text = "", next = null) => ({ kind, title, text, next });
  const fence = faults.find((fault) => fault.kind === "fenced" && fault.node === cluster.nodeId);
  if (fence) return said("bad", `${fence.node} is fenced and serves no data`, fence.message);
  if (!cluster.enabled) {
    if (faults.length) return said("bad", faultSummary(faults));
    return said("good", "Standalone: one node, no replication", "This node cannot fail over.", "To form a cluster, set \"distributed\": true in config.json and restart the node.");
  }
  if ((cluster.nodes ?? []).length === 0) {
    return said("warn", "This node is waiting to be registered", "", `In the web UI of a cluster member, choose “Add a node” and enter ${location.origin}.`);
  }
  const { voters, active, majority } = votes(cluster);
  const move = faults.find((fault) => fault.kind === "move");
  const waits = move && `${move.node} waits to be accepted at another URL`;
  // A node that waits cannot tell whether the others have a leader.
  if (move && move.node === cluster.nodeId) return said("warn", "This node waits to be accepted at its URL, and knows no leader until then", move.message);
  if (move) return cluster.leaderId ? said("warn", waits, move.message) : said("bad", `No leader: ${waits}`, move.message);
  if (!cluster.leaderId) return said("bad", active < majority ? `No leader: ${activeVoters(cluster)}, ${majority} required` : "No leader: an election is in progress");
  const are = (kind, nodes, what) => said(kind, `${names(nodes)} ${nodes.length === 1 ? "is" : "are"} ${what}: ${quorumSummary(cluster)}`);
  const those = (fits) => cluster.nodes.filter(fits);
  const silent = those((n) => n.status === "INACTIVE");
  if (silent.length) return are("warn", silent, "unreachable");
  if (faults.length) return said("warn", faultSummary(faults));
  const joining = those((n) => !n.voter && n.role !== "REPLICA");
  if (joining.length) return are("warn", joining, "joining");
  const paused = those((n) => n.status === "PAUSED");
  if (paused.length) return are("warn", paused, "paused");
  const thin = voters < 3 ? `Add ${voters === 1 ? "two nodes" : "a third node"} to tolerate a node failure.` : null;
  return said(thin ? "warn" : "good", `Healthy: ${quorumSummary(cluster)}`, `${cluster.leaderId} is the leader in term ${cluster.term}.`, thin);
}
