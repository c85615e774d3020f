// The names and addresses at which a service is reachable.
import { Card, Fact, Facts } from "../parts";
import type { Route, ServiceView } from "./types";

export function Addresses({ view: { app: a, addresses: at } }: { view: ServiceView }) {
  return (
    <Card title="Addresses">
      <Facts>
        <Fact name="Public">
          {a.expose?.map(e => (
            <p class="public-route">
              {at?.noIngress ? (
                `${e.host ?? `TCP port ${e.listen}`} is unreachable, because no ingress node is up`
              ) : e.host ? (
                <PublicLink host={e.host} path={e.path ?? ""} tls={e.certificate !== "none"} />
              ) : (
                `TCP port ${e.listen} of the ingress nodes`
              )}
              <Rules of={e} />
            </p>
          ))}
        </Fact>
        <Fact name="Ingress nodes">{a.expose && at?.ingress?.join(", ")}</Fact>
        <Fact name="Published ports">
          {at?.published?.map(p => (
            <p>
              <code>{p.at.join(" ")}</code> to port {p.targetPort}, on {p.nodes}
            </p>
          ))}
        </Fact>
        <Fact name="Open on nodes">{at?.nodePorts}</Fact>
        <Fact name="DNS name">{at && <code>{at.name ?? at.mesos}</code>}</Fact>
        <Fact name="Virtual IP">{at?.vip && <code>{at.vip}</code>}</Fact>
        <Fact name="Ports">{at?.ports?.join(", ")}</Fact>
        <Fact name="Mesos-DNS name">{at?.name && <code>{at.mesos}</code>}</Fact>
        <Fact name="Allowed clients">{at?.clients ?? a.allowFrom?.join(", ")}</Fact>
      </Facts>
    </Card>
  );
}

const maxAddresses = 5;

// Rules describes a route in the words of `muster service show`.
function Rules({ of: e }: { of: Route }) {
  const addresses = e.allowAddresses ?? [];
  const clients = addresses.length > maxAddresses ? `${addresses.length} addresses and networks` : addresses.join(", ");
  const rules = [
    e.redirectTo && `redirects to ${e.redirectTo}`,
    clients && `only from ${clients}`,
    e.rateLimit && `at most ${e.rateLimit.perSecond} requests/s per client`,
    e.passwordSecret && `requires a password from ${e.passwordSecret}`,
    e.login && `requires sign-in as a user of ${e.login}`,
    e.stripPath && `strips ${e.path}`,
    e.sticky && "sticky sessions",
    e.canaryPercent !== undefined && `canaries get ${e.canaryPercent}%`,
    e.certificateSecret && `certificate from ${e.certificateSecret}`,
  ].filter(Boolean);
  return rules.length > 0 ? <> ({rules.join("; ")})</> : null;
}

function PublicLink({ host, path, tls }: { host: string; path: string; tls: boolean }) {
  const address = `${tls ? "https" : "http"}://${host}${path}`;
  return host.startsWith("*") ? (
    <>{address}</>
  ) : (
    <a href={address} target="_blank" rel="noreferrer">
      {address}
    </a>
  );
}
