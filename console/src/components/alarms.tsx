import { toSentence } from "../logic/format";
import type { ReportedAlarm } from "../logic/health";
import { Note } from "./layout";
import { Text } from "./text";
import { Time } from "./time";

/** The server marks commands with backticks. */
function Advice({ text }: { text: string }) {
  return (
    <>
      {toSentence(text)
        .split("`")
        .map((part, position) => (
          <Text value={part} mono={position % 2 === 1} />
        ))}
    </>
  );
}

export function Alarms({ alarms }: { alarms: ReportedAlarm[] }) {
  if (alarms.length === 0) {
    return null;
  }
  return (
    <ul class="alarms" aria-label="Alarms">
      {alarms.map((alarm, position) => (
        <li key={position}>
          <Note tone="danger">
            <p class="alarm-title">
              <strong>
                <Advice text={alarm.message} />
              </strong>
              <span class="tag">
                {alarm.code}
                {alarm.since && (
                  <>
                    {" since "}
                    <Time value={alarm.since} />
                  </>
                )}
                {alarm.reporters && <Text value={` at ${alarm.reporters.join(", ")}`} />}
              </span>
            </p>
            {alarm.next_step && (
              <p>
                Next step: <Advice text={alarm.next_step} />
              </p>
            )}
          </Note>
        </li>
      ))}
    </ul>
  );
}
