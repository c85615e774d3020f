// The signed-in user, and the form for signing in.
import { createContext } from "preact";
import { useContext, useEffect, useRef, useState } from "preact/hooks";
import { Failure, failureOf, request, session } from "./api";
import { Logo } from "./icons";
import { Problem } from "./parts";
import { SingleSignOn } from "./sso";

type Right = "deploy" | "exec" | "readFiles" | "viewCluster" | "manageCluster" | "manageUsers";

/** Identity is the response of GET /muster/v1/whoami. The UI uses it only to hide what the API would reject. */
export interface Identity {
  name?: string;
  role?: string;
  group?: string;
  may: Partial<Record<Right, boolean>>;
}

export const IdentityContext = createContext<Identity>({ may: {} });

export const useIdentity = () => useContext(IdentityContext);

export function SignIn() {
  const [failure, fail] = useState<Failure>();
  const first = useRef<HTMLInputElement>(null);
  useEffect(() => first.current?.focus(), []); // autofocus works only on page load
  const submit = async (e: SubmitEvent) => {
    e.preventDefault();
    const form = new FormData(e.currentTarget as HTMLFormElement);
    const name = String(form.get("name")).trim();
    const secret = String(form.get("secret"));
    session.begin(name, name ? secret : secret.trim());
    try {
      await request("muster/v1/whoami");
      session.wanted = false;
      session.changed();
    } catch (e) {
      const f = failureOf(e);
      const text = name ? "Invalid name or password." : "This token is not valid. It may have expired or been revoked.";
      fail(f.status === 401 ? new Failure(401, text) : f);
    }
  };
  return (
    <main class="login">
      <h1>
        <Logo /> muster
      </h1>
      <SingleSignOn />
      <form class="card" onSubmit={submit}>
        <label>
          Token or password
          <input name="secret" type="password" autocomplete="current-password" ref={first} required />
        </label>
        <label>
          <span>
            Name <small>(not needed with a token)</small>
          </span>
          <input name="name" autocomplete="username" autocapitalize="off" />
        </label>
        <Problem failure={failure} />
        <button class="primary">Sign in</button>
      </form>
      <p class="dim">
        An administrator creates a token with <code>muster user add</code>.
      </p>
    </main>
  );
}
