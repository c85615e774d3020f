// The header and the menu.
import { useEffect, useState } from "preact/hooks";
import { session, signOut, usePoll } from "./api";
import { Icon, Logo, type IconName } from "./icons";
import { useIdentity } from "./identity";
import type { NetworkStatus } from "./network";
import { to } from "./route";
import { Search } from "./search";
import type { Overview } from "./types";

interface Item {
  title: string;
  pages: string[]; // the first element of each route that belongs to the item; the item links to the first one
  icon?: IconName;
  hidden?: boolean;
  badge?: number;
}

export function Navigation({
  page,
  overview,
  problems,
}: {
  page: string;
  overview: Overview | undefined;
  problems: number;
}) {
  const { name, role, group, may } = useIdentity();
  const { value: network } = usePoll<NetworkStatus>(may.viewCluster ? "muster/v1/network?peers=none" : null, 60_000);
  const [open, setOpen] = useState(false);
  useEffect(() => setOpen(false), [page]);
  useEffect(() => {
    if (!open) return;
    const close = (e: Event) => {
      if (e instanceof KeyboardEvent ? e.key === "Escape" : !(e.target as Element).closest("#menu, .menu"))
        setOpen(false);
    };
    const listening = new AbortController();
    for (const type of ["click", "keydown"]) addEventListener(type, close, { signal: listening.signal });
    return () => listening.abort();
  }, [open]);
  const limited = !may.viewCluster;
  const links = (items: Item[]) =>
    items
      .filter(item => !item.hidden || item.pages.includes(page))
      .map(item => (
        <a href={to(item.pages.slice(0, 1))} aria-current={item.pages.includes(page) ? "page" : undefined}>
          {item.icon && <Icon name={item.icon} />}
          {item.title}
          {!!item.badge && (
            <span class="badge" aria-label={`${item.badge} problems`}>
              {item.badge}
            </span>
          )}
        </a>
      ));
  const advanced: Item[] = [
    { title: "Quorum", pages: ["quorum"] },
    { title: "Frameworks", pages: ["frameworks", "framework"] },
    { title: "Roles", pages: ["roles", "role"] },
    { title: "Offers", pages: ["offers"] },
    { title: "Oversubscription", pages: ["oversubscription", "lending"] },
  ];
  return (
    <>
      <header class="top">
        <button class="menu" aria-label="Menu" aria-expanded={open} aria-controls="menu" onClick={() => setOpen(!open)}>
          <Icon name="menu" />
        </button>
        <a class="brand" href="#/">
          <Logo /> muster <b>{overview?.cluster !== "muster" && overview?.cluster}</b>
        </a>
        <Search />
      </header>
      <nav
        id="menu"
        class={open ? "open" : undefined}
        aria-label="Pages"
        onClick={e => (e.target as Element).closest("a") && setOpen(false)}
      >
        {links([
          { title: "Overview", pages: [""], icon: "overview", badge: problems },
          { title: "Projects", pages: ["projects", "project"], icon: "projects" },
          { title: "Services", pages: ["services", "service", "new-service"], icon: "services" },
          { title: "Jobs", pages: ["jobs", "job", "new-job"], icon: "jobs" },
          { title: "Groups", pages: ["groups"], icon: "groups" },
          { title: "Savings", pages: ["savings"], icon: "savings" },
          { title: "Volumes", pages: ["volumes"], icon: "volumes" },
          { title: "Secrets and configs", pages: ["secrets"], icon: "secrets" },
        ])}
        <h2>Cluster</h2>
        {links([
          { title: "Nodes", pages: ["nodes", "node"], icon: "nodes" },
          { title: "Node rollouts", pages: ["rollouts"], icon: "rollouts", hidden: !may.manageCluster },
          { title: "Sites", pages: ["sites"], icon: "sites", hidden: limited },
          { title: "Network", pages: ["network"], icon: "network", hidden: !network?.enabled && !network?.map.nodes },
          { title: "Tasks", pages: ["tasks", "task", "ended"], icon: "tasks" },
          { title: "Events", pages: ["events"], icon: "events" },
          { title: "Users", pages: ["users"], icon: "users", hidden: !may.manageUsers },
          { title: "Audit log", pages: ["audit"], icon: "audit", hidden: !may.manageUsers },
        ])}
        {!limited && (
          <details {...(advanced.some(item => item.pages.includes(page)) ? { open: true } : {})}>
            <summary>Advanced</summary>
            {links(advanced)}
          </details>
        )}
        <footer>
          {session.active() && (
            <p>
              <b>{name}</b> {role} {group && `in ${group}`} <button onClick={signOut}>Sign out</button>
            </p>
          )}
          {overview?.self && <p>Served by {overview.self}</p>}
        </footer>
      </nav>
    </>
  );
}
