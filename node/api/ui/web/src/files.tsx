// File browser for a task's sandbox.
import { useState } from "preact/hooks";
import { agentURL, failureOf, get, url, useLoaded, usePoll, type Failure } from "./api";
import { bytes } from "./format";
import { download, OutputBox, visibleText } from "./output";
import { Ago, Loading, Problem } from "./parts";

interface File {
  path: string;
  size: number;
  mode: string;
  mtime: number;
  uid: string;
}

export function Files({ agent, root }: { agent: string; root: string }) {
  const [open, setOpen] = useState(false);
  return (
    <section>
      <details open={open} onToggle={e => setOpen(e.currentTarget.open)}>
        <summary>
          <h2>Files</h2>
        </summary>
        {open && <Directory agent={agent} root={root} />}
      </details>
    </section>
  );
}

function Directory({ agent, root }: { agent: string; root: string }) {
  const [below, go] = useState("");
  const [shown, show] = useState<string>();
  const [downloadFailure, fail] = useState<Failure>();
  const { value: files, failure } = usePoll<File[]>(agentURL(agent, url("files/browse", { path: root + below })));
  const previewed = files?.find(f => f.path === shown);
  const nameOf = (f: File) => f.path.split("/").at(-1)!;
  const parts = below.split("/").filter(Boolean);
  return (
    <>
      <p class="dim">
        These are the files in the task's sandbox, <code>$MESOS_SANDBOX</code>. To get other files of its container, use{" "}
        <code>muster task cp</code>.
      </p>
      <p class="crumbs">
        <button onClick={() => go("")}>sandbox</button>
        {parts.map((p, i) => (
          <>
            {" / "}
            <button onClick={() => go("/" + parts.slice(0, i + 1).join("/"))}>{p}</button>
          </>
        ))}
      </p>
      <Problem failure={failure ?? downloadFailure} />
      {!files && !failure && <Loading />}
      {files?.length === 0 && <p class="none">This directory is empty.</p>}
      <div class="scroll">
        <table>
          <caption>Files</caption>
          <tbody>
            {files?.map(f => (
              <tr key={f.path}>
                <td>
                  <button
                    class="link"
                    onClick={() =>
                      f.mode.startsWith("d") ? go(`${below}/${nameOf(f)}`) : show(shown === f.path ? undefined : f.path)
                    }
                  >
                    {nameOf(f)}
                    {f.mode.startsWith("d") && "/"}
                  </button>
                </td>
                <td class="figures">{f.mode.startsWith("d") ? "" : bytes(f.size)}</td>
                <td class="figures">
                  <Ago at={f.mtime} />
                </td>
                <td class="dim mono minor">{f.mode}</td>
                <td class="dim minor">{f.uid}</td>
                <td class="figures">
                  {!f.mode.startsWith("d") && (
                    <button
                      onClick={() => download(agent, `${root}${below}/${nameOf(f)}`).catch(e => fail(failureOf(e)))}
                    >
                      Download
                    </button>
                  )}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {previewed && <Preview key={shown} agent={agent} path={`${root}${below}/${nameOf(previewed)}`} of={previewed} />}
    </>
  );
}

const previewBytes = 64 * 1024;

/** Preview shows the end of a file. It never appends to what it has, because a task may overwrite any part. */
function Preview({ agent, path, of: file }: { agent: string; path: string; of: File }) {
  const offset = Math.max(0, file.size - previewBytes);
  const address = agentURL(agent, url("files/read", { path, offset, length: previewBytes }));
  const load = async (signal: AbortSignal) => (await get<{ data: string }>(address, signal)).data;
  // The timer catches a change that keeps the size and falls in the same second.
  const { value, failure } = useLoaded(path, load, 10_000, `${file.size} ${file.mtime}`);
  return (
    <>
      <Problem failure={failure} />
      {offset > 0 && <p class="dim above">The first {bytes(offset)} are not shown. Use “Download” to get all.</p>}
      <OutputBox label={file.path} text={visibleText(value ?? "")} empty={value === undefined ? "…" : "The file is empty."} />
    </>
  );
}
