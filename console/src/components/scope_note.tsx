import { groupBy } from "../logic/group";
import { readableName } from "../logic/text";
import { hrefOf } from "../state/router";
import { useService } from "../state/service";
import { Note } from "./layout";
import { Link } from "./link";
import { Text } from "./text";

/** Says what a list leaves out, so that nobody concludes from it that a lock does not exist. */
export function ScopeNote() {
  const { identity, regions } = useService();
  const here = regions.data?.region;
  const foreign = regions.data?.domains.filter((domain) => domain.region !== here) ?? [];
  return (
    <>
      {here !== undefined && (
        <Note tone="neutral">
          This page covers the local namespaces of region <Text value={here} /> and the{" "}
          <Link href={hrefOf("regions")}>domains</Link> that it owns.
          {[...groupBy(foreign, (domain) => domain.region)].map(([region, domains]) => (
            <span key={region}>
              {" For "}
              <strong>{domains.map((domain) => domain.name).join(", ")}</strong>, open the console
              of region <Text value={region} />.
            </span>
          ))}
        </Note>
      )}
      {identity.allow.length > 0 && (
        <Note tone="neutral">
          Your identity sees only its own sessions, and the names that begin with{" "}
          <Text mono value={identity.allow.map(({ prefix }) => readableName(prefix)).join(", ")} />.
        </Note>
      )}
    </>
  );
}
