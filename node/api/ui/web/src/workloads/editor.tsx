// Viewing, creating and editing definitions. A change is always planned and shown as a diff before it is applied.
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { failureOf, refresh, usePoll, type Failure } from "../api";
import { drafts } from "../drafts";
import { useIdentity } from "../identity";
import { Card, Choice, Copy, Pending, Problem } from "../parts";
import { to, useRoute, change } from "../route";
import { Code, CodeInput, Diff } from "./code";
import { definitionURL, getDefinition, type Edit, type Format, type Kind } from "./kinds";
import { Steps } from "./status";
import type { Definition, Plan } from "./types";

const useFormat = (): Format => (useRoute().query.get("format") === "json" ? "json" : "yaml");

export function DefinitionTab({ kind, id, mayChange }: { kind: Kind; id: string; mayChange: boolean }) {
  const format = useFormat();
  const { value, failure } = usePoll<Definition>(definitionURL(kind, id, format), 5000);
  return (
    <Card
      title={value ? `Version ${value.number}` : "Definition"}
      aside={
        <span class="actions">
          <Choice
            label="Format"
            options={["YAML", "JSON"]}
            value={format.toUpperCase()}
            onChange={f => change({ format: f.toLowerCase() })}
          />
          {value && <Copy text={value.text} label="the definition" />}
          {mayChange && (
            <a class="button" href={to(kind.path(id), { tab: "edit", format })}>
              Edit as {format.toUpperCase()}
            </a>
          )}
        </span>
      }
    >
      {value ? <Code text={value.text} /> : <Pending failure={failure} />}
      <p class="rest">Fields that have their default value are not shown.</p>
    </Card>
  );
}

export function Create({ kind }: { kind: Kind }) {
  const { may, group } = useIdentity();
  const text = kind.example((group ?? "").replace(/\/$/, ""));
  return (
    <>
      <h1>New {kind.name}</h1>
      {may.deploy ? (
        <Editor kind={kind} initial={{ id: "", text, format: "yaml", base: undefined }} />
      ) : (
        <p class="none">You are not allowed to create {kind.name}s.</p>
      )}
    </>
  );
}

export function EditTab({ kind, id }: { kind: Kind; id: string }) {
  const format = useFormat();
  const [base, setBase] = useState<Definition>();
  const [failure, fail] = useState<Failure>();
  useEffect(() => void getDefinition(kind, id, format).then(setBase, e => fail(failureOf(e))), []);
  return base ? <Editor kind={kind} initial={{ id, text: base.text, format, base }} /> : <Pending failure={failure} />;
}

function Editor({ kind, initial }: { kind: Kind; initial: Edit }) {
  const key = `${kind.name} ${initial.id}`;
  const [edit, setEdit] = useState(drafts.get(key) ?? initial);
  const [plan, setPlan] = useState<Plan>();
  const [failure, fail] = useState<Failure>();
  const [newer, setNewer] = useState<Definition>(); // the version that another user has deployed since edit.base
  const [busy, setBusy] = useState(false);
  const input = useRef<HTMLTextAreaElement>(null);
  const notice = useRef<HTMLElement>(null);
  useEffect(() => notice.current?.focus(), [newer]); // the notice may be above the visible part of the page
  const update = (next: Edit) => {
    drafts.set(key, next);
    setEdit(next);
  };
  const leave = (path: string[]) => {
    drafts.delete(key);
    location.hash = to(path);
    refresh();
  };
  const attempt = async (work: () => Promise<unknown>) => {
    setBusy(true);
    try {
      await work();
      fail(undefined);
    } catch (e) {
      const f = failureOf(e);
      // If this request fails too, the first error is shown without a diff.
      const latest =
        f.status === 409 && edit.base
          ? await getDefinition(kind, edit.id, edit.format).catch(() => undefined)
          : undefined;
      const conflict = latest && latest.version !== edit.base?.version;
      setNewer(conflict ? latest : undefined);
      fail(conflict ? undefined : f);
      setPlan(undefined);
    }
    setBusy(false);
  };
  const makePlan = () => attempt(async () => setPlan(await kind.plan(edit)));
  const apply = ({ changes }: Plan) =>
    attempt(async () => {
      await kind.apply(edit);
      leave(changes.length === 1 ? kind.path(changes[0]!.id) : [kind.name + "s"]);
    });
  const rebase = (text: string) => {
    update({ ...edit, text, base: newer });
    setNewer(undefined);
  };
  const goToLine = (line: number) => {
    const offset = edit.text.split("\n").slice(0, line).join("\n").length;
    input.current?.focus();
    input.current?.setSelectionRange(offset, offset);
  };
  if (plan) {
    return (
      <Review kind={kind} plan={plan}>
        <button onClick={() => setPlan(undefined)}>Back to the editor</button>
        {plan.changes.length > 0 && (
          <button class="primary" disabled={busy} onClick={() => apply(plan)}>
            Apply
          </button>
        )}
      </Review>
    );
  }
  return (
    <>
      {newer && (
        <section class="reason warn" role="alert" ref={notice} tabIndex={-1}>
          <h2>This {kind.name} was changed while you were editing</h2>
          <p>Nothing was applied. Version {newer.number} made these changes:</p>
          <Diff before={edit.base!.text} after={newer.text} />
          <p class="buttons">
            <button onClick={() => rebase(newer.text)}>Start again from version {newer.number}</button>
            <button onClick={() => rebase(edit.text)}>Keep my text</button>
          </p>
        </section>
      )}
      <Card
        title={edit.base ? `Edit version ${edit.base.number}` : "Definition"}
        aside={
          <span class="dim">
            YAML or JSON, as for <code>muster {kind.name} run</code>
          </span>
        }
      >
        <CodeInput
          input={input}
          text={edit.text}
          invalid={failure?.fields.flatMap(f => f.line ?? []) ?? []}
          onInput={text => update({ ...edit, text })}
        />
        {failure?.fields.length ? (
          <ul class="errors" role="alert">
            {failure.fields.map(f => (
              <li>
                {f.line && (
                  <button class="link" onClick={() => goToLine(f.line!)}>
                    Line {f.line}
                  </button>
                )}{" "}
                {f.path !== "/" && !f.errors[0]?.startsWith("unknown field") && <code>{fieldName(f.path)}</code>}{" "}
                {f.errors.join("; ")}
              </li>
            ))}
          </ul>
        ) : (
          <Problem failure={failure} />
        )}
        <p class="buttons">
          <button onClick={() => leave(edit.base ? kind.path(edit.id) : [kind.name + "s"])}>Cancel</button>
          <button class="primary" disabled={busy || !!newer} onClick={makePlan}>
            Plan
          </button>
        </p>
      </Card>
    </>
  );
}

/** fieldName converts a path such as /container/volumes(0)/mode to container.volumes[0].mode. */
const fieldName = (path: string) =>
  path
    .replace(/[(/](\d+)\)?(?=\/|$)/g, "[$1]")
    .replaceAll("/", ".")
    .replace(/^\./, "");

function Review({ kind, plan, children }: { kind: Kind; plan: Plan; children: ComponentChildren }) {
  const heading = useRef<HTMLSpanElement>(null);
  useEffect(() => heading.current?.focus(), []);
  return (
    <Card
      title={
        <span ref={heading} tabIndex={-1}>
          Plan
        </span>
      }
      aside={<span class="dim">Nothing has been changed yet</span>}
    >
      {plan.warnings.map(text => (
        <p key={text} class="reason warn">
          Warning: {text}
        </p>
      ))}
      {plan.changes.length === 0 && <p class="none">No changes. The {kind.name} already has this definition.</p>}
      {plan.changes.map(c => (
        <>
          <h3>
            {!c.beforeText ? "Create" : !c.afterText ? "Delete" : "Update"} {c.id}
          </h3>
          <Diff before={c.beforeText ?? ""} after={c.afterText ?? ""} />
          {c.movedTags && <p>Deploys the newly pushed image of {c.movedTags.join(", ")}.</p>}
        </>
      ))}
      {plan.changes.length > 0 && (
        <>
          <h3>Effect</h3>
          {plan.steps?.length ? (
            <Steps steps={plan.steps} />
          ) : (
            <p>
              {kind.name === "job"
                ? "New runs use this definition. Active runs are not affected."
                : "No instances are started or stopped."}
            </p>
          )}
        </>
      )}
      <p class="buttons">{children}</p>
    </Card>
  );
}
