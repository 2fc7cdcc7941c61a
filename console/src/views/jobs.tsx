import * as lists from "../api/lists";
import { ChoiceFilter, Filters, TextFilter } from "../components/filters";
import { Detail, Empty, PageHeader } from "../components/layout";
import { LockLink } from "../components/link";
import { ListCard, NoMatch } from "../components/list_card";
import { lockKey } from "../components/lock_tables";
import { type Column, Table } from "../components/table";
import { Owner, Text } from "../components/text";
import { Time, TimeAgo } from "../components/time";
import { firstNamespace } from "../logic/jobs";
import { fillPage } from "../logic/paging";
import { readablePrefixes } from "../logic/rights";
import { toPlainText } from "../logic/text";
import { useNamespaces } from "../state/lists";
import { usePoll } from "../state/polling";
import { useRoute } from "../state/router";
import { useService } from "../state/service";

const columns: Column<lists.Job>[] = [
  { title: "Job", cell: (job) => <LockLink lock={job} /> },
  {
    title: "Last success",
    width: 11,
    cell: (job) => (
      <>
        <Time value={job.succeeded_at} />
        <Detail>{job.succeeded_at && <TimeAgo value={job.succeeded_at} />}</Detail>
      </>
    ),
  },
  { title: "Key", cell: (job) => <Text mono value={job.key} /> },
  { title: "Owner", cell: (job) => <Owner name={job.owner} /> },
];

function NoJobs() {
  return (
    <Empty icon="job" title="No job has succeeded in this namespace">
      Run <code>holdfast lock reports/daily --once-per 1d -- true</code> and watch it appear here.
    </Empty>
  );
}

export function Jobs() {
  const { namespace: chosen, prefix = "", page } = useRoute().params;
  const prefixes = readablePrefixes(useService().identity, prefix);
  const all = useNamespaces();
  const names = all.data?.map(({ name }) => name);
  const namespace = chosen ?? (names && firstNamespace(names));
  const jobs = usePoll(namespace === undefined ? null : [namespace, prefixes, page], (api) =>
    fillPage(lists.jobs(api, namespace ?? "", prefixes), page),
  );
  // A shared link may name a namespace that the list lacks, or that has not been loaded yet.
  const options = [...new Set([...(names ?? []), namespace ?? ""])];
  const empty = prefix ? <NoMatch noun="job" /> : <NoJobs />;
  return (
    <>
      <PageHeader title="Jobs">When each job that runs once has last succeeded.</PageHeader>
      <Filters>
        <TextFilter parameter="prefix" label="Name begins with" example="reports/" />
        <ChoiceFilter
          parameter="namespace"
          label="Namespace"
          fallback={namespace}
          options={options.map((name) => [name, toPlainText(name)])}
        />
      </Filters>
      <ListCard from={namespace === undefined ? { ...jobs, error: all.error } : jobs} noun="job">
        {(rows) => (
          <Table label="Jobs" columns={columns} rows={rows} keyOf={lockKey} empty={empty} />
        )}
      </ListCard>
    </>
  );
}
