import { urlOf } from "../api/base";
import { Icon } from "../components/icon";
import { Link } from "../components/link";
import { Text } from "../components/text";
import { plural } from "../logic/format";
import { roleWords } from "../logic/words";
import { canLogOut, logOut } from "../state/login";
import { hrefOf } from "../state/router";
import { useService } from "../state/service";
import { SECTIONS } from "./routes";

export function Brand() {
  return (
    <span class="brand">
      <img src={urlOf("/ui/icon.svg")} alt="" width={24} height={24} />
      Holdfast
    </span>
  );
}

export function Sidebar({ section }: { section: string }) {
  const { identity, alarms, status, regions, balanced } = useService();
  const sections = SECTIONS.filter(({ visibleTo }) => visibleTo?.(identity) ?? true);
  const place = [regions.data?.region, !balanced && status.data?.node?.name]
    .filter(Boolean)
    .join(" / ");
  return (
    <header class="sidebar">
      <div class="sidebar-top">
        <Brand />
        <span class="place">
          <Text value={place || location.host} />
        </span>
      </div>
      <nav aria-label="Views">
        {sections.map(({ view, label, icon }) => (
          <Link key={view} href={hrefOf(view)} aria-current={view === section ? "page" : undefined}>
            <Icon name={icon} />
            {label}
            {view === "" && alarms.length > 0 && (
              <span class="badge danger">{plural(alarms.length, "alarm")}</span>
            )}
          </Link>
        ))}
      </nav>
      <p class="shortcut">
        Press <kbd>/</kbd> to search
      </p>
      <div class="account">
        <p>
          <Text value={identity.principal} />
          <span class="detail">{roleWords(identity.role).label}</span>
        </p>
        {canLogOut() && (
          <button type="button" class="button" onClick={() => void logOut()}>
            Log out
          </button>
        )}
      </div>
    </header>
  );
}
