// Lists the keys of a central pool. A page token contains a key, so it stays out of the URL too.
import { useRef, useState } from "preact/hooks";
import * as lists from "../api/lists";
import type { CentralSpec, KeyUsage, PoolName } from "../api/quota";
import { ChoiceFilter } from "../components/filters";
import { Card, Detail, Empty } from "../components/layout";
import { Loaded } from "../components/loaded";
import { type Column, Pager, Table } from "../components/table";
import { Text } from "../components/text";
import { NONE } from "../logic/format";
import { fillPage } from "../logic/paging";
import { describePlan } from "../logic/plans";
import { formatTokens } from "../logic/quota";
import { usePoll } from "../state/polling";
import { useRoute } from "../state/router";
import { type KeyChoice, Used } from "./key_usage";

interface ListProps {
  name: PoolName;
  spec: CentralSpec;
  choose: (choice: KeyChoice) => void;
}

export function KeyButton({ value, choose }: { value: string; choose: ListProps["choose"] }) {
  return (
    <button type="button" class="link" onClick={() => choose({ key: value, listed: true })}>
      <Text value={value} />
    </button>
  );
}

function columnsOf({ spec, choose }: ListProps): Column<KeyUsage>[] {
  const none = <span class="muted">{NONE}</span>;
  const amount = { width: 8, numeric: true };
  const previous: Column<KeyUsage> = {
    title: "Used before",
    ...amount,
    cell: (row) => (row.previous ? formatTokens(row.previous.used) : none),
  };
  return [
    {
      title: "Key",
      cell: ({ key, key_hash }) =>
        key_hash === "" ? (
          <KeyButton value={key} choose={choose} />
        ) : (
          <>
            <Text mono value={key_hash} />
            <Detail>Only this hash of the key is stored</Detail>
          </>
        ),
    },
    { title: "Plan", cell: ({ plan }) => (plan ? describePlan(spec, plan) : none) },
    { title: "Used", ...amount, cell: ({ current }) => <Used window={current} /> },
    { title: "Limit", ...amount, cell: ({ current }) => formatTokens(current.limit) },
    { title: "Remaining", ...amount, cell: ({ current }) => formatTokens(current.remaining) },
    ...(spec.window === "TOKEN_BUCKET" ? [] : [previous]),
  ];
}

function KeyPages(props: ListProps & { onlyPlans: boolean }) {
  const { name, onlyPlans } = props;
  const [token, setToken] = useState("");
  const query = { namespace: name.namespace, pool: name.pool, only_plans: onlyPlans };
  const polled = usePoll([query, token], (api) => fillPage(lists.keys(api, query), token));
  const list = useRef<HTMLDivElement>(null);
  const turnTo = (target: string) => {
    setToken(target);
    // The button may disappear, and the next page is read from its top.
    list.current?.focus({ preventScroll: true });
    list.current?.scrollIntoView();
  };
  const control = (target: string, label: string) => (
    <button key={label} type="button" class="button" onClick={() => turnTo(target)}>
      {label}
    </button>
  );
  const empty = onlyPlans ? "No key has a plan" : "No key has a plan or any usage";
  return (
    <div ref={list} tabIndex={-1}>
      <Loaded from={polled}>
        {(page) => (
          <Pager page={page} noun="key" later={token !== ""} control={control}>
            <Table
              label="Keys"
              columns={columnsOf(props)}
              rows={page.rows}
              keyOf={({ key, key_hash }) => `${key_hash} ${key}`}
              empty={<Empty icon="quota" title={empty} />}
            />
          </Pager>
        )}
      </Loaded>
    </div>
  );
}

export function KeyListCard(props: ListProps) {
  const onlyPlans = useRoute().params.keys === "plans";
  return (
    <Card title="Keys" hint="In no particular order">
      <div class="filters card-body">
        <ChoiceFilter
          parameter="keys"
          label="Show"
          options={[
            ["", "All keys"],
            ["plans", "Keys with a plan"],
          ]}
        />
      </div>
      <KeyPages key={onlyPlans} {...props} onlyPlans={onlyPlans} />
    </Card>
  );
}
