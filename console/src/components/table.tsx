import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { plural } from "../logic/format";
import type { Page } from "../logic/paging";
import { hrefWith, useRoute } from "../state/router";
import { Empty } from "./layout";
import { Link } from "./link";

export interface Column<Row> {
  title: string;
  cell: (row: Row, position: number) => ComponentChildren;
  /** In rem. Columns without one share the rest, so new content never moves a column. */
  width?: number;
  numeric?: boolean;
}

interface TableProps<Row> {
  label: string;
  columns: Column<Row>[];
  rows: Row[];
  keyOf: (row: Row, position: number) => string;
  empty?: ComponentChildren;
}

/** An element loses the focus when a refresh moves its row. This gives it back. */
function useKeptFocus() {
  const container = useRef<HTMLDivElement>(null);
  const focused = container.current?.contains(document.activeElement) && document.activeElement;
  useLayoutEffect(() => {
    if (focused instanceof HTMLElement && document.activeElement === document.body) {
      (focused.isConnected ? focused : container.current)?.focus({ preventScroll: true });
    }
  });
  return container;
}

export function Table<Row>({ label, columns, rows, keyOf, empty }: TableProps<Row>) {
  const classOf = ({ numeric, width }: Column<Row>) =>
    numeric ? "numeric" : width ? undefined : "flexible";
  return (
    <div class="table" ref={useKeptFocus()} tabIndex={-1}>
      {rows.length === 0 ? (
        empty
      ) : (
        <table aria-label={label}>
          <thead>
            <tr>
              {columns.map((column) => (
                <th
                  scope="col"
                  class={classOf(column)}
                  style={{ width: column.width && `${column.width}rem` }}
                >
                  {column.title}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.map((row, position) => (
              <tr key={keyOf(row, position)}>
                {columns.map((column) => (
                  <td class={classOf(column)} data-label={column.title}>
                    {column.cell(row, position)}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </div>
  );
}

interface PageProps {
  page: Page<unknown>;
  /** What one row is, such as "lock". */
  noun: string;
  children: ComponentChildren;
}

interface PagerProps extends PageProps {
  /** Whether this is not the first page. */
  later: boolean;
  /** Returns the link or button that leads to the page with this token. */
  control: (token: string, label: string) => ComponentChildren;
}

/** Puts the controls that lead to other pages below a table. */
export function Pager({ page, noun, later, control, children }: PagerProps) {
  if (page.rows.length === 0 && !later && page.next === "") {
    return <>{children}</>;
  }
  return (
    <>
      {page.rows.length > 0 ? (
        children
      ) : (
        <Empty icon="search" title="Nothing on this page">
          {page.next ? "The search continues on the next page." : "The list has ended."}
        </Empty>
      )}
      <div class="pager">
        <span>
          {plural(page.rows.length, noun)}
          {(later || page.next) && " on this page"}
        </span>
        {later && control("", "First page")}
        {page.next && control(page.next, "Next page")}
      </div>
    </>
  );
}

/** A pager whose token is in a URL parameter, so the back button leads to the previous page. */
export function Paged({ parameter = "page", ...props }: PageProps & { parameter?: string }) {
  const { params } = useRoute();
  const control = (token: string, label: string) => (
    <Link key={label} class="button" href={hrefWith({ ...params, [parameter]: token })}>
      {label}
    </Link>
  );
  return <Pager {...props} later={params[parameter] !== undefined} control={control} />;
}
