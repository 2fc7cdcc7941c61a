import type { ComponentType } from "preact";
import type { Identity } from "../api/admin";
import type { IconName } from "../components/icon";
import { Empty, PageHeader } from "../components/layout";
import { Link } from "../components/link";
import { mayAdministerService } from "../logic/rights";
import { hrefOf, type Route } from "../state/router";
import { AgentPage } from "../views/agent";
import { Agents } from "../views/agents";
import { CentralPoolPage } from "../views/central_pool";
import { Elections } from "../views/elections";
import { Identities } from "../views/identities";
import { Jobs } from "../views/jobs";
import { LeasedPoolPage } from "../views/leased_pool";
import { LockPage } from "../views/lock";
import { Locks } from "../views/locks";
import { Namespaces } from "../views/namespaces";
import { Overview } from "../views/overview";
import { Quota } from "../views/quota";
import { RegionsPage } from "../views/regions";
import { SessionPage } from "../views/session";
import { Sessions } from "../views/sessions";
import { Waits } from "../views/waits";

interface Section {
  view: string;
  label: string;
  icon: IconName;
  page: ComponentType;
  /** Who gets a link to the view. The default is everybody. */
  visibleTo?: (identity: Identity) => boolean;
}

/** The entries of the navigation. */
export const SECTIONS: Section[] = [
  { view: "", label: "Overview", icon: "overview", page: Overview },
  { view: "locks", label: "Locks", icon: "lock", page: Locks },
  { view: "waits", label: "Waits", icon: "wait", page: Waits },
  { view: "elections", label: "Elections", icon: "election", page: Elections },
  { view: "jobs", label: "Jobs", icon: "job", page: Jobs },
  { view: "sessions", label: "Sessions", icon: "session", page: Sessions },
  { view: "agents", label: "Agents", icon: "agent", page: Agents },
  { view: "quota", label: "Quota", icon: "quota", page: Quota },
  { view: "regions", label: "Regions", icon: "region", page: RegionsPage },
  { view: "namespaces", label: "Namespaces", icon: "namespace", page: Namespaces },
  {
    view: "identities",
    label: "Identities",
    icon: "identity",
    page: Identities,
    visibleTo: mayAdministerService,
  },
];

/** The pages of single objects, each with the URL parameters that name its object. */
const OBJECTS = [
  { view: "lock", section: "locks", page: LockPage, names: ["namespace", "name"] },
  { view: "session", section: "sessions", page: SessionPage, names: ["fp"] },
  { view: "agent", section: "agents", page: AgentPage, names: ["owner"] },
  { view: "leased-pool", section: "quota", page: LeasedPoolPage, names: ["namespace", "name"] },
  { view: "central-pool", section: "quota", page: CentralPoolPage, names: ["namespace", "name"] },
];

function NotFound() {
  return (
    <>
      <PageHeader title="Page not found" />
      <div class="card">
        <Empty icon="search" title="The console has no such page">
          <Link href={hrefOf("")}>Go to the overview</Link>
        </Empty>
      </div>
    </>
  );
}

/** `key` differs for each view and object, so that none inherits the state of another. */
export function resolve({ view, params }: Route) {
  const object = OBJECTS.find((each) => each.view === view);
  return {
    Page: object?.page ?? SECTIONS.find((each) => each.view === view)?.page ?? NotFound,
    section: object?.section ?? view,
    key: JSON.stringify([view, object?.names.map((name) => params[name])]),
  };
}
