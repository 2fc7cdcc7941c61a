import type { ComponentChildren } from "preact";
import type { Page } from "../logic/paging";
import type { Polled } from "../state/polling";
import { hrefOf, useRoute } from "../state/router";
import { Empty } from "./layout";
import { Link } from "./link";
import { Loaded } from "./loaded";
import { ScopeNote } from "./scope_note";
import { Paged } from "./table";

/** The body of a view that is one paged list. */
export function ListCard<Row>(props: {
  from: Polled<Page<Row>>;
  noun: string;
  children: (rows: Row[]) => ComponentChildren;
}) {
  return (
    <>
      <ScopeNote />
      <div class="card">
        <Loaded from={props.from}>
          {(page) => (
            <Paged page={page} noun={props.noun}>
              {props.children(page.rows)}
            </Paged>
          )}
        </Loaded>
      </div>
    </>
  );
}

export function NoMatch({ noun }: { noun: string }) {
  const { view, params } = useRoute();
  return (
    <Empty icon="search" title={`No ${noun} matches`}>
      {params.prefix && "Upper and lower case matter at the beginning of a name. "}
      <Link href={hrefOf(view)}>Clear the filters</Link>
    </Empty>
  );
}
