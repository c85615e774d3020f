// The filters of the node table. Each has the same name in the page's URL and in the API.
import { usePoll, type Rows } from "../api";
import { number } from "../format";
import { SearchBox } from "../list";
import { stateLabel, tone } from "../parts";
import { change, useRoute } from "../route";
import type { NodeRow } from "../types";
import { abbreviate } from "./cells";

const names = ["search", "name", "health", "state", "service", "site", "pool", "label", "version", "disk", "offline_for"];

export const filtersOf = (query: URLSearchParams): Record<string, string> =>
  Object.fromEntries(names.map(name => [name, query.getAll(name).join()]).filter(([, value]) => value));

const setFilter = (name: string, value: string) => change({ [name]: value, page: "" });

const labelsOf = (query: URLSearchParams) => filtersOf(query).label?.split(",") ?? [];

/** addLabel replaces the filter's label with the same key, because no node could match both. */
function addLabel(query: URLSearchParams, label: string) {
  setFilter("label", [...labelsOf(query).filter(l => l.split("=")[0] !== label.split("=")[0]), label].join());
}

/** Labels filters by a label when it is clicked. The keyboard uses the label menu, which saves hundreds of tab stops. */
export function Labels({ of: labels }: { of: string[] }) {
  const { query } = useRoute();
  return (
    <span class="labels">
      {labels.map(label => (
        <button class="tag" tabIndex={-1} title={`Filter by ${label}`} onClick={() => addLabel(query, label)}>
          {label}
        </button>
      ))}
    </span>
  );
}

export function Filters({ list }: { list: Rows<NodeRow> | undefined }) {
  const { query } = useRoute();
  const { value } = usePoll<{ values?: Record<string, string[]> }>("muster/v1/browse/node-table?limit=0&values=1", 30_000);
  const values = value?.values ?? {};
  const filters = filtersOf(query);
  const labels = labelsOf(query);
  const picker = (name: string, title: string, options = values[name] ?? [], text = (v: string) => v) => {
    const chosen = (name === "label" ? labels.at(-1) : filters[name]) ?? "";
    const others = name === "label" ? labels.slice(0, -1) : [];
    return (
      <select
        aria-label={title}
        class={chosen ? "active" : undefined}
        value={chosen}
        onChange={e => setFilter(name, [...others, e.currentTarget.value].filter(Boolean).join())}
      >
        <option value="">{chosen ? `Any ${title.toLowerCase()}` : title}</option>
        {(!chosen || options.includes(chosen) ? options : [chosen, ...options]).map(v => (
          <option value={v}>{text(v)}</option>
        ))}
      </select>
    );
  };
  return (
    <div role="search" aria-label="Nodes">
      <div class="tools">
        <SearchBox caption="Nodes" placeholder="Name, site, label or failing service" />
        <span class="filters" role="group" aria-label="Service health">
          {["unhealthy", "starting", "unknown", "healthy", "none"]
            .filter(health => list?.healths?.[health] || health === filters.health)
            .map(health => (
              <button
                key={health}
                class={`filter ${tone(health)}`}
                aria-pressed={health === filters.health}
                onClick={() => setFilter("health", health === filters.health ? "" : health)}
              >
                {health === "none" ? "no services" : health} <b>{number(list?.healths?.[health] ?? 0)}</b>
              </button>
            ))}
        </span>
        <span class="count" role="status">
          {list && `${number(list.matched)} of ${number(list.total)}`}
        </span>
      </div>
      <div class="tools pickers">
        {picker("state", "State", ["online", "offline", ...Object.keys(list?.states ?? {})], stateLabel)}
        {picker("service", "Service")}
        {picker("site", "Site", values.site, id => list?.rows.find(n => n.site === id)?.site_name ?? id)}
        {picker("pool", "Pool")}
        {labels.slice(0, -1).map(label => (
          <Removable text={label} remove={() => setFilter("label", labels.filter(l => l !== label).join())} />
        ))}
        {picker("label", "Label")}
        {picker("version", "Version")}
        {picker("disk", "Disk", ["50", "80", "90", "95"], v => `Disk at least ${v} % full`)}
        {picker("offline_for", "Last contact", ["5m", "1h", "24h", "168h"], v => `No contact for ${v}`)}
        {filters.name && <Removable text={abbreviate(filters.name.split(","), 3)} remove={() => setFilter("name", "")} />}
        {Object.keys(filters).length > 0 && (
          <button class="link" onClick={() => change(Object.fromEntries([...names, "page"].map(name => [name, ""])))}>
            Clear filters
          </button>
        )}
      </div>
    </div>
  );
}

const Removable = ({ text, remove }: { text: string; remove: () => void }) => (
  <button class="active" aria-label={`Remove the filter ${text}`} onClick={remove}>
    {text} ×
  </button>
);
