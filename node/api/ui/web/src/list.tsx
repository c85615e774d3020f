// Lists that the server sorts, filters and searches.
import { memo } from "preact/compat";
import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { useRows } from "./api";
import { number } from "./format";
import { Loading, Problem, tone, stateLabel } from "./parts";
import { change, useRoute } from "./route";

export interface Column<R> {
  title: string;
  head?: ComponentChildren; // shown in the header instead of the title
  sort?: string; // sort key in the API
  figures?: boolean; // the column is numeric
  minor?: boolean; // hide the column on narrow screens
  phone?: "main" | "side" | "full" | "bare" | "check"; // its place at phone width; by default shown with its title
  has?: (row: R) => unknown; // hide the column unless some row satisfies this
  cell: (row: R) => ComponentChildren;
}

interface Props<R> {
  what: string; // name of the list in the API
  caption: string;
  columns: Column<R>[];
  keyOf: (row: R) => string;
  query?: Record<string, string | undefined>; // fixed filters, such as the parent object
  none: ComponentChildren; // shown if the list is empty
  without?: string; // column to hide because it has the same value in every row
  plain?: boolean; // omit the search box and state filters, for embedding in another view
  fixed?: boolean; // do not offer to show more than limit rows
  limit?: number;
  every?: number;
}

const step = 100;

/** List stores its search text, sort order and filter in the URL, so that the view can be shared as a link. */
export function List<R extends { mark?: string }>(p: Props<R>) {
  const { query } = useRoute();
  const own = p.plain ? new URLSearchParams() : query;
  const [order, setOrder] = useState("");
  const sort = p.plain ? order : (own.get("sort") ?? "");
  const [ownLimit, setOwnLimit] = useState(0);
  const limit = Number(own.get("limit")) || ownLimit || p.limit || step;
  const showMore = () => {
    const next = Math.min(1000, limit + 2 * step);
    if (p.plain) setOwnLimit(next);
    else change({ limit: String(next) });
  };
  const { value, failure, stale } = useRows<R>(
    p.what,
    {
      ...p.query,
      search: own.get("search") ?? undefined,
      state: own.get("state") ?? undefined,
      sort,
      limit: String(limit),
    },
    p.every,
  );
  const sortBy = (name: string) => {
    const next = sort === name ? "-" + name : name;
    if (p.plain) setOrder(next);
    else change({ sort: next });
  };
  return (
    <div class={`list${stale && value ? " stale" : ""}`}>
      {!p.plain && value?.total !== 0 && (
        <Tools states={value?.states} matched={value?.matched} total={value?.total} caption={p.caption} />
      )}
      <Problem failure={failure} />
      {!value ? (
        !failure && <Loading />
      ) : value.rows.length === 0 ? (
        <div class="none">{value.total > 0 && !p.plain ? "No results match the search and filter." : p.none}</div>
      ) : (
        <Table {...p} rows={value.rows} sort={sort} by={sortBy} />
      )}
      {value && !p.fixed && value.matched > value.rows.length && (
        <p class="rest">
          {number(value.rows.length)} of {number(value.matched)}
          {limit < 1000 && <button onClick={showMore}>Show more</button>}
          {!p.plain && limit >= 1000 && " – search or filter to see more"}
        </p>
      )}
    </div>
  );
}

interface Shown<R> extends Pick<Props<R>, "caption" | "columns" | "keyOf" | "without"> {
  rows: R[];
  sort?: string;
  by?: (name: string) => void;
}

export function Table<R>({ caption, columns: all, keyOf, without, rows, sort = "", by = () => {} }: Shown<R>) {
  const off = all
    .filter(c => c.title === without || (c.has && !rows.some(c.has)))
    .map(c => c.title)
    .join();
  const columns = useMemo(() => placed(all.filter(c => !off.split(",").includes(c.title))), [all, off]);
  return (
    <div class="scroll">
      <table class="rows" onKeyDown={walk}>
        <caption>{caption}</caption>
        <thead>
          <tr>
            {columns.map(c => (
              <Head column={c} sort={sort} by={by} />
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(r => (
            <Row key={keyOf(r)} row={r} columns={columns} />
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** placed makes the first two columns the heading of a row at phone width, unless the columns choose one. */
function placed<R>(columns: Column<R>[]): Column<R>[] {
  if (columns.some(c => c.phone === "main")) return columns;
  return columns.map((c, i) => (i < 2 && !c.phone ? { ...c, phone: i ? "side" : "main" } : c));
}

function Head<R>({ column: c, sort, by }: { column: Column<R>; sort: string; by: (name: string) => void }) {
  const direction =
    c.sort && sort === c.sort ? "ascending" : c.sort && sort === "-" + c.sort ? "descending" : undefined;
  return (
    <th scope="col" class={classOf(c)} aria-sort={direction}>
      {c.sort ? <button onClick={() => by(c.sort!)}>{c.title}</button> : (c.head ?? c.title)}
    </th>
  );
}

const classOf = <R,>(c: Column<R>) =>
  [c.figures && "figures", c.minor && "minor", c.phone].filter(Boolean).join(" ") || undefined;

// An unchanged row keeps its object identity, so it is not rendered again.
const Row = memo(
  function Row<R>({ row, columns }: { row: R; columns: Column<R>[] }) {
    return (
      <tr>
        {columns.map(c => (
          <td class={classOf(c)} data-title={c.title}>
            {c.cell(row)}
          </td>
        ))}
      </tr>
    );
  },
  (a, b) => a.row === b.row && a.columns === b.columns,
) as <R>(p: { row: R; columns: Column<R>[] }) => preact.JSX.Element;

/** walk moves the focus between rows with the arrow keys. */
function walk(e: KeyboardEvent) {
  if (e.key !== "ArrowDown" && e.key !== "ArrowUp") return;
  const row = (e.target as Element).closest("tbody tr");
  const next = e.key === "ArrowDown" ? row?.nextElementSibling : row?.previousElementSibling;
  const link = next?.querySelector<HTMLElement>(e.target instanceof HTMLInputElement ? "input" : "a, button");
  if (!link) return;
  e.preventDefault();
  link.focus();
}

function Tools({
  states,
  matched,
  total,
  caption,
}: {
  states: Record<string, number> | undefined;
  matched: number | undefined;
  total: number | undefined;
  caption: string;
}) {
  const { query } = useRoute();
  const chosen = query.get("state") ?? "";
  const names = Object.keys(states ?? {}).sort();
  if (chosen && !names.includes(chosen)) names.push(chosen);
  return (
    <div class="tools">
      <SearchBox caption={caption} placeholder="Filter" />
      <span class="filters" role="group" aria-label="States">
        {names.length > 1 || chosen
          ? names.map(name => (
              <button
                class={`filter ${tone(name)}`}
                aria-pressed={name === chosen}
                onClick={() => change({ state: name === chosen ? "" : name, limit: "" })}
              >
                {stateLabel(name)} <b>{number(states?.[name] ?? 0)}</b>
              </button>
            ))
          : null}
      </span>
      <span class="count" role="status">
        {matched !== undefined &&
          total !== undefined &&
          (matched === total ? number(total) : `${number(matched)} of ${number(total)}`)}
      </span>
    </div>
  );
}

/** SearchBox edits the URL's search text. */
export function SearchBox({ caption, placeholder }: { caption: string; placeholder: string }) {
  const { query } = useRoute();
  const [text, setText] = useState(query.get("search") ?? "");
  const timer = useRef(0);
  useEffect(() => setText(query.get("search") ?? ""), [query.get("search")]);
  useEffect(() => () => clearTimeout(timer.current), []);
  return (
    <input
      type="search"
      placeholder={placeholder}
      aria-label={`Filter ${caption}`}
      value={text}
      onInput={e => {
        const value = e.currentTarget.value;
        setText(value);
        clearTimeout(timer.current);
        timer.current = setTimeout(() => change({ search: value, limit: "", page: "" }), 200);
      }}
    />
  );
}
