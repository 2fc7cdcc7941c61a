import { UNREACHABLE } from "../api/error";
import { Note } from "../components/layout";
import { Text } from "../components/text";
import { toSentence } from "../logic/format";
import { failures } from "../state/polling";
import { useService } from "../state/service";
import { useStore } from "../state/store";

/** Says why the page is not live. It floats above the page, so that nothing moves. */
export function Banner() {
  const errors = [...useStore(failures).values()];
  const { status } = useService();
  // The searches of a node that is not serving succeed, but show the state that it had last.
  const problem = errors[0]?.message ?? status.data?.problem;
  // While the status still arrives, a request without a response is waiting for a leader.
  const statusFails = status.error !== undefined;
  const away = statusFails && errors.some(({ reason }) => reason === UNREACHABLE);
  const headline = away ? "The server is not responding." : "Some data is out of date.";
  return (
    <div class="banner" role="alert">
      {problem && (
        <Note tone={away ? "danger" : "warning"}>
          <strong>{headline}</strong> {!away && <Text value={toSentence(problem)} />} You see the
          last known state, and the console keeps trying.
        </Note>
      )}
    </div>
  );
}
