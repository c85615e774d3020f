// The selection of the node table. It is always a list of nodes, never a filter, so an action reaches exactly the nodes
// that its confirmation names.
import { createContext, type ComponentChildren } from "preact";
import { useContext, useRef, useState } from "preact/hooks";
import { failureOf, get, url, type Failure, type Rows } from "../api";
import { number, plural } from "../format";
import type { Column } from "../list";
import { Problem } from "../parts";
import type { NodeRow } from "../types";
import { NodeActions, useMayAct } from "./actions";
import { keyOf } from "./cells";

const Context = createContext({
  page: [] as NodeRow[],
  stale: false, // the rows belong to an earlier filter or page
  selected: new Map<string, NodeRow>(),
  select: (_nodes: NodeRow[], _on: boolean) => {},
});

/** Checkbox selects one node, or by default the whole page. */
function Checkbox({ node }: { node?: NodeRow }) {
  const { page, stale, selected, select } = useContext(Context);
  const nodes = node ? [node] : page;
  const count = nodes.filter(n => selected.has(keyOf(n))).length;
  return (
    <input
      type="checkbox"
      aria-label={`Select ${node?.name ?? "the nodes on this page"}`}
      disabled={stale}
      checked={count === nodes.length}
      indeterminate={count > 0 && count < nodes.length}
      onChange={e => select(nodes, e.currentTarget.checked)}
    />
  );
}

export const checkboxColumn: Column<NodeRow> = {
  title: "Select",
  phone: "check",
  head: <Checkbox />,
  cell: n => <Checkbox node={n} />,
};

async function fetchMatching(filters: Record<string, string>): Promise<NodeRow[]> {
  const all: NodeRow[] = [];
  for (;;) {
    const query = { ...filters, sort: "name", limit: 1000, offset: all.length };
    const { rows, matched } = await get<Rows<NodeRow>>(url("muster/v1/browse/node-table", query));
    if (all.push(...rows) >= matched || rows.length === 0) return all;
  }
}

interface Props {
  filters: Record<string, string>;
  list: Rows<NodeRow>;
  stale: boolean;
  children: ComponentChildren;
}

/** Selection shows the actions above a table. Its key must change with the filters, which clears the selection. */
export function Selection({ filters, list, stale, children }: Props) {
  const [selected, setSelected] = useState(new Map<string, NodeRow>());
  const [result, setResult] = useState("");
  const [loading, setLoading] = useState(false);
  const [failure, fail] = useState<Failure>();
  const status = useRef<HTMLElement>(null);
  if (!useMayAct()) return <>{children}</>;
  const current = new Map(list.rows.map(n => [keyOf(n), n]));
  const nodes = [...selected].map(([key, n]) => current.get(key) ?? n);
  const replace = (next: NodeRow[], text = "") => {
    setSelected(new Map(next.map(n => [keyOf(n), n])));
    setResult(text);
    fail(undefined);
  };
  const select = (some: NodeRow[], on: boolean) =>
    replace(on ? [...nodes, ...some] : nodes.filter(n => !some.some(other => keyOf(other) === keyOf(n))));
  // The focused button is about to disappear or to be disabled. The timer runs after its dialog has closed.
  const finish = (next: NodeRow[], text?: string) => (replace(next, text), setTimeout(() => status.current?.focus()));
  const selectAll = async () => {
    setLoading(true);
    await fetchMatching(filters).then(finish, e => fail(failureOf(e)));
    setLoading(false);
  };
  return (
    <Context.Provider value={{ page: list.rows, stale, selected, select }}>
      <div class={nodes.length ? "selection active" : "selection"} role="group" aria-label="Selection">
        <span role="status" tabIndex={-1} ref={status} class={nodes.length || result ? undefined : "dim"}>
          {result || `${nodes.length ? plural(nodes.length, "node") : "No nodes"} selected`}
        </span>
        {nodes.length < list.matched && (
          <button class="link" disabled={stale || loading} onClick={selectAll}>
            Select all {number(list.matched)}
          </button>
        )}
        {nodes.length > 0 && (
          <button class="link" onClick={() => finish([])}>
            Deselect
          </button>
        )}
        <Problem failure={failure} />
        <NodeActions nodes={loading ? [] : nodes} onDone={text => finish([], text)} onFailed={replace} />
      </div>
      {children}
    </Context.Provider>
  );
}
