// Single sign-on. The provider redirects the browser back to this page, with its response in the query.
import { useEffect, useState } from "preact/hooks";
import { Failure, failureOf, get, send, session } from "./api";
import { Problem } from "./parts";

const loginPath = "muster/v1/login";
const pendingKey = "login";

interface Provider {
  name: string;
  audience?: string; // only for CI
}

let redirectFailure: Failure | undefined;

async function begin(provider: string) {
  const redirectUri = location.origin + location.pathname;
  const response = await send("POST", loginPath + "/begin", { provider, redirectUri });
  const { url, attempt } = (await response.json()) as { url: string; attempt: unknown };
  sessionStorage.setItem(pendingKey, JSON.stringify({ attempt, view: location.hash }));
  location.assign(url);
}

/** finishSingleSignOn completes this tab's login, if the URL has a provider's response. */
export async function finishSingleSignOn() {
  const query = location.search.slice(1);
  if (!new URLSearchParams(query).has("state")) return;
  const pending = JSON.parse(sessionStorage.getItem(pendingKey) ?? "null") as { attempt: unknown; view: string } | null;
  sessionStorage.removeItem(pendingKey);
  history.replaceState(null, "", location.pathname + (pending?.view ?? location.hash));
  try {
    if (!pending) throw new Failure(403, "This login was not started in this tab. Sign in again.");
    const response = await send("POST", loginPath + "/finish", { attempt: pending.attempt, query });
    session.begin("", ((await response.json()) as { token: string }).token);
  } catch (e) {
    redirectFailure = failureOf(e);
  }
}

/** SingleSignOn shows a button for each provider. */
export function SingleSignOn() {
  const [providers, setProviders] = useState<Provider[]>([]);
  const [failure, fail] = useState(redirectFailure);
  useEffect(() => {
    redirectFailure = undefined;
    get<Provider[]>(loginPath).then(
      list => setProviders(list.filter(p => !p.audience)),
      (e: unknown) => {
        const { status, message } = failureOf(e); // 404 comes from a leader of an earlier release
        if (status !== 404) fail(first => first ?? new Failure(status, "Single sign-on is unavailable: " + message));
      },
    );
  }, []);
  if (!providers.length) return <Problem failure={failure} />;
  return (
    <form class="card">
      {providers.map(({ name }) => (
        <button key={name} type="button" class="primary" onClick={() => begin(name).catch(e => fail(failureOf(e)))}>
          Continue with {name}
        </button>
      ))}
      <Problem failure={failure} />
    </form>
  );
}
