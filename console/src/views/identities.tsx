import type { StoredIdentity, Token } from "../api/identities";
import * as lists from "../api/lists";
import { ChoiceFilter, Filters, TextFilter } from "../components/filters";
import { Badge, Detail, Empty, PageHeader } from "../components/layout";
import { NoMatch } from "../components/list_card";
import { Loaded } from "../components/loaded";
import { type Column, Paged, Table } from "../components/table";
import { Text } from "../components/text";
import { TimeAgo } from "../components/time";
import { NONE } from "../logic/format";
import type { ListedIdentity } from "../logic/identities";
import type { Page } from "../logic/paging";
import { mayAdministerService } from "../logic/rights";
import { readableName } from "../logic/text";
import { roleWords } from "../logic/words";
import { useList } from "../state/lists";
import { useRoute } from "../state/router";
import { useService } from "../state/service";

function Allow({ allow }: Pick<StoredIdentity, "allow">) {
  return (
    <>
      {allow.length === 0 && <span class="muted">All names</span>}
      {allow.map(({ prefix, may_lock }) => (
        <div>
          <Text mono value={readableName(prefix)} fallback="All names" />{" "}
          {!may_lock && <span class="hint">read only</span>}
        </div>
      ))}
    </>
  );
}

function Tokens({ tokens }: { tokens: Token[] }) {
  return (
    <>
      {tokens.length === 0 && <span class="muted">No token</span>}
      {tokens.map(({ id, added_at }) => (
        <div key={id}>
          <Text mono value={id} />{" "}
          {added_at && (
            <span class="hint">
              added <TimeAgo value={added_at} />
            </span>
          )}
        </div>
      ))}
    </>
  );
}

const COLUMNS: Column<ListedIdentity>[] = [
  {
    title: "Identity",
    cell: ({ name, removed, changed_at }) => (
      <>
        <Text value={name} />
        {changed_at && (
          <Detail>
            {removed ? "Removed" : "Rights set"} <TimeAgo value={changed_at} />
          </Detail>
        )}
      </>
    ),
  },
  { title: "Source", width: 4.5, cell: ({ source }) => (source === "file" ? "File" : "Log") },
  {
    title: "Role",
    width: 8,
    cell: ({ role, removed }) => {
      const { tone, label } = roleWords(role);
      return removed ? <Badge tone="danger">Removed</Badge> : <Badge tone={tone}>{label}</Badge>;
    },
  },
  {
    title: "Namespaces",
    cell: ({ namespaces, removed }) =>
      removed ? NONE : <Text value={namespaces.join(", ")} fallback="All namespaces" />,
  },
  { title: "Allow", cell: ({ allow, removed }) => (removed ? NONE : <Allow allow={allow} />) },
  {
    title: "Token IDs",
    cell: ({ tokens, removed }) => (removed ? NONE : <Tokens tokens={tokens} />),
  },
];

function IdentityTable({ page }: { page: Page<ListedIdentity> }) {
  const { params } = useRoute();
  const complete = !params.prefix && !params.page && page.next === "";
  return (
    <>
      <Paged page={page} noun="identity">
        <Table
          label="Identities"
          columns={COLUMNS}
          rows={page.rows}
          keyOf={({ source, name }) => `${source}:${name}`}
          empty={params.prefix && <NoMatch noun="identity" />}
        />
      </Paged>
      {complete && page.rows.every(({ source }) => source === "file") && (
        <Empty icon="identity" title="The log has no identities">
          Give an application access with <code>holdfast identity add</code>.
          {page.rows.length === 0 && " That needs an administrator in the configuration file."}
        </Empty>
      )}
    </>
  );
}

function IdentityList() {
  const { prefix, removed } = useRoute().params;
  const list = useList(lists.identities, { prefix, removed: removed === "true" });
  return (
    <>
      <Filters>
        <TextFilter parameter="prefix" label="Name begins with" example="billing" />
        <ChoiceFilter
          parameter="removed"
          label="Removed identities"
          options={[
            ["", "Hide"],
            ["true", "Show"],
          ]}
        />
      </Filters>
      <div class="card">
        <Loaded from={list}>{(page) => <IdentityTable page={page} />}</Loaded>
      </div>
    </>
  );
}

export function Identities() {
  const { identity } = useService();
  return (
    <>
      <PageHeader title="Identities">
        Those in the configuration file of the node that responds come first, and then those in the
        log.
      </PageHeader>
      {mayAdministerService(identity) ? (
        <IdentityList />
      ) : (
        <div class="card">
          <Empty icon="identity" title="You may not see this">
            Only an administrator of all namespaces may list identities.
          </Empty>
        </div>
      )}
    </>
  );
}
