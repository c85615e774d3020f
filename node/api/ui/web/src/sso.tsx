// Single sign-on. The provider redirects the browser back to this page, with its response in the query.
import { useEffect, useState } from "preact/hooks";
import { Failure, failureOf, get, send, session } from "./api";
import { Problem } from "./parts";

const loginPath = "muster/v1/login";
const pendingKey = "login";

interface Provider {
  name: string;
  audience?: string; // only for CI
  acceptsGroup?: boolean;
}

/** Pending is a login that has left for the provider's page. */
interface Pending {
  provider: Provider;
  group: string | undefined;
  attempt: unknown;
  view: string;
}

let redirectFailure: Failure | undefined;
/** offer is set if the person has to choose a group. The login then starts again, with that group. */
let offer: { provider: Provider; groups: string[] } | undefined;

async function begin(provider: Provider, group?: string) {
  const redirectUri = location.origin + location.pathname;
  const response = await send("POST", loginPath + "/begin", { provider: provider.name, redirectUri });
  const { url, attempt } = (await response.json()) as { url: string; attempt: unknown };
  const pending: Pending = { provider, group, attempt, view: location.hash };
  sessionStorage.setItem(pendingKey, JSON.stringify(pending));
  location.assign(url);
}

/** finishSingleSignOn completes this tab's login, if the URL has a provider's response. */
export async function finishSingleSignOn() {
  const query = location.search.slice(1);
  if (!new URLSearchParams(query).has("state")) return;
  const pending = JSON.parse(sessionStorage.getItem(pendingKey) ?? "null") as Pending | null;
  sessionStorage.removeItem(pendingKey);
  history.replaceState(null, "", location.pathname + (pending?.view ?? location.hash));
  try {
    if (!pending?.provider) throw new Failure(403, "This login was not started in this tab. Sign in again.");
    const { provider, group, attempt } = pending;
    const offerGroups = provider.acceptsGroup;
    const response = await send("POST", loginPath + "/finish", { attempt, query, group, offerGroups });
    const { token, groups = [] } = (await response.json()) as { token: string; groups?: string[] };
    if (token) return session.begin("", token);
    offer = { provider, groups };
    session.wanted = true;
  } catch (e) {
    redirectFailure = failureOf(e);
  }
}

/** SingleSignOn shows a button for each provider, or for each group that the person can choose. */
export function SingleSignOn() {
  const [providers, setProviders] = useState<Provider[]>([]);
  const [failure, fail] = useState(redirectFailure);
  const [choice] = useState(offer);
  const start = (provider: Provider, group?: string) => begin(provider, group).catch(e => fail(failureOf(e)));
  useEffect(() => {
    redirectFailure = offer = undefined;
    get<Provider[]>(loginPath).then(
      list => setProviders(list.filter(p => !p.audience)),
      (e: unknown) => {
        const { status, message } = failureOf(e);
        fail(first => first ?? new Failure(status, "Single sign-on is unavailable: " + message));
      },
    );
  }, []);
  if (choice)
    return (
      <form class="card">
        <p>Choose the group to work in.</p>
        {choice.groups.map(group => (
          <button key={group} type="button" class="primary" onClick={() => start(choice.provider, group)}>
            Continue in {group}
          </button>
        ))}
        <Problem failure={failure} />
      </form>
    );
  if (!providers.length) return <Problem failure={failure} />;
  return (
    <form class="card">
      {providers.map(provider => (
        <button key={provider.name} type="button" class="primary" onClick={() => start(provider)}>
          Continue with {provider.name}
        </button>
      ))}
      <Problem failure={failure} />
    </form>
  );
}
