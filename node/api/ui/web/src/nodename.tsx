// Nodes that a response identifies only by agent ID and host name, as the APIs of Mesos and Marathon do.
import { useEffect, useState } from "preact/hooks";
import { get, url, type Rows } from "./api";
import { NodeLink } from "./parts";
import type { NodeRow } from "./types";

const maxBatch = 100; // keeps the URL short

let batch: { agents: Set<string>; rows: Promise<NodeRow[]> } | undefined;

/** fetchName shares one request among the lookups of a render. */
async function fetchName(agent: string): Promise<string | undefined> {
  if (!batch || batch.agents.size >= maxBatch) {
    const agents = new Set<string>();
    const rows = new Promise(resolve => setTimeout(resolve)).then(async () => {
      if (batch?.agents === agents) batch = undefined;
      const path = url("muster/v1/browse/nodes", { id: [...agents].join(), limit: maxBatch });
      return (await get<Rows<NodeRow>>(path)).rows;
    });
    batch = { agents, rows };
  }
  batch.agents.add(agent);
  return (await batch.rows).find(n => n.agent === agent)?.name;
}

/** AgentLink shows the name that the node table has for an agent. Without one, it shows the host name. */
export function AgentLink({ id, host }: { id: string; host: string }) {
  const [known, set] = useState<{ id: string; name: string | undefined }>();
  useEffect(() => {
    let current = true;
    if (id) void fetchName(id).then(name => current && set({ id, name }), () => {});
    return () => void (current = false);
  }, [id]);
  const name = known?.id === id ? known.name : undefined;
  return <NodeLink id={id} name={name && name !== id ? name : host} />;
}
