import { useLayoutEffect, useRef } from "preact/hooks";
import { hrefOf, navigate } from "../state/router";

const SEARCH_FIELD = "main input[type=search]";

export function focusHeading(): void {
  document.querySelector<HTMLElement>("main h1")?.focus({ preventScroll: true });
}

/**
 * Moves the focus to the heading of each new page, so that a screen reader announces it. The key
 * `/` moves it to the page's search field, or to the search for locks if the page has none.
 */
export function useKeyboard(pageKey: string, listPage: string | undefined): void {
  const wantsSearch = useRef(false);
  const loaded = useRef(false);

  useLayoutEffect(() => {
    if (wantsSearch.current) {
      document.querySelector<HTMLElement>(SEARCH_FIELD)?.focus();
    } else if (loaded.current) {
      focusHeading();
    }
    wantsSearch.current = false;
    loaded.current = true;
    scrollTo(0, 0);
  }, [pageKey]);

  useLayoutEffect(() => {
    // A filter also leads to the first page, and then its field must keep the focus.
    if (document.activeElement?.closest(".pager")) {
      focusHeading();
      scrollTo(0, 0);
    }
  }, [listPage]);

  useLayoutEffect(() => {
    const handleKey = (event: KeyboardEvent) => {
      const typing = document.activeElement?.closest("input, select, dialog");
      if (event.key !== "/" || event.ctrlKey || event.metaKey || typing) {
        return;
      }
      event.preventDefault();
      const field = document.querySelector<HTMLInputElement>(SEARCH_FIELD);
      field?.focus();
      field?.select();
      if (field === null) {
        wantsSearch.current = true;
        navigate(hrefOf("locks"));
      }
    };
    addEventListener("keydown", handleKey);
    return () => removeEventListener("keydown", handleKey);
  }, []);
}
