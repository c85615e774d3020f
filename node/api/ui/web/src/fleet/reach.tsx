// A preview of what nodes gain and lose through a change of their labels or pool.
import { useEffect, useRef, useState } from "preact/hooks";
import { failureOf, send } from "../api";
import { abbreviate } from "./cells";

interface Effect {
  kind: string;
  name: string;
  service?: string;
  gained?: string[];
  changed?: string[];
  lost?: string[];
}

/** Reach previews the assignment in the enclosing form whenever the user stops typing. */
export function Reach({ parse }: { parse: (form: FormData) => object }) {
  const output = useRef<HTMLOutputElement>(null);
  const [shown, show] = useState<Effect[] | string>("");
  useEffect(() => {
    const form = output.current!.form!;
    let timer = 0;
    const preview = async () => {
      const response = await send("POST", "muster/v1/reach", { assignments: [parse(new FormData(form))] });
      const { reach } = (await response.json()) as { reach: Effect[] };
      return reach.length ? reach : "This changes nothing.";
    };
    form.oninput = () => {
      show("Checking the effects…");
      clearTimeout(timer);
      const own = (timer = setTimeout(async () => {
        const result = await preview().catch(e => `No preview: ${failureOf(e).message}`);
        if (own === timer) show(result);
      }, 400));
    };
    return () => clearTimeout(timer);
  }, []);
  return (
    <output ref={output} class="dim">
      {typeof shown === "string"
        ? shown
        : (["lost", "changed", "gained"] as const).map(verb =>
            shown
              .filter(e => e[verb])
              .map(e => (
                <p>
                  <b class={verb === "lost" ? "bad" : undefined}>
                    {e.kind} {e.name} {e.service && `of ${e.service}`}
                  </b>{" "}
                  is {verb} on {abbreviate(e[verb]!, 4)}
                </p>
              )),
          )}
    </output>
  );
}
