// Signing in to a route that has the field login. The ingress sends the browser here, and gets a ticket for that host.
import { useEffect, useState } from "preact/hooks";
import { failureOf, send, session, signOut, type Failure } from "./api";
import { Logo } from "./icons";
import { Problem } from "./parts";

/** ingressLoginPage is the first segment of this page's URL fragment. */
export const ingressLoginPage = "ingress-login";

/** IngressLogin returns to the host that the query names. Only the leader builds that URL, after checking the host. */
export function IngressLogin({ query }: { query: URLSearchParams }) {
  const [failure, fail] = useState<Failure>();
  const request = Object.fromEntries(["host", "port", "path", "group", "challenge"].map(name => [name, query.get(name)]));
  const requestTicket = async () => {
    fail(undefined);
    try {
      const { url } = (await (await send("POST", "muster/v1/login/ingress", request)).json()) as { url: string };
      location.replace(url);
    } catch (e) {
      fail(failureOf(e));
    }
  };
  useEffect(() => void requestTicket(), [query.toString()]);
  return (
    <main class="login">
      <h1>
        <Logo /> muster
      </h1>
      {failure ? (
        <form class="card">
          <Problem failure={failure} />
          <button type="button" onClick={requestTicket}>
            Try again
          </button>
          {session.active() && (
            <button type="button" onClick={signOut}>
              Sign in as another user
            </button>
          )}
        </form>
      ) : (
        <p class="dim">Signing in…</p>
      )}
    </main>
  );
}
