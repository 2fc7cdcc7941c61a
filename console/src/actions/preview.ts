import { useEffect, useRef, useState } from "preact/hooks";
import { Api } from "../api/client";
import { type ApiError, toApiError } from "../api/error";

export interface Preview<Data> {
  data?: Data;
  error?: ApiError;
  reload: () => void;
}

/** Loads once for each value of `input`. It never polls, because a dry run may be audited. */
export function usePreview<Data>(input: string, load: (api: Api) => Promise<Data>): Preview<Data> {
  const [attempt, setAttempt] = useState(0);
  const key = `${attempt} ${input}`;
  const [result, setResult] = useState<{ key: string; data?: Data; error?: ApiError }>();
  const latestLoad = useRef(load);
  latestLoad.current = load;
  useEffect(() => {
    const controller = new AbortController();
    void latestLoad
      .current(new Api(controller.signal))
      .then(
        (data) => ({ data }),
        (error: unknown) => ({ error: toApiError(error) }),
      )
      .then((outcome) => {
        if (!controller.signal.aborted) {
          setResult({ key, ...outcome });
        }
      });
    return () => controller.abort();
  }, [key]);
  // The preview of other input must never be confirmed.
  return { ...(result?.key === key ? result : {}), reload: () => setAttempt((old) => old + 1) };
}
