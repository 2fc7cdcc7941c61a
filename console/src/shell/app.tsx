import { ActionHost } from "../actions/host";
import { Failure } from "../components/loaded";
import { login } from "../state/login";
import { useRoute } from "../state/router";
import { ServiceProvider } from "../state/service";
import { useStore } from "../state/store";
import { Banner } from "./banner";
import { focusHeading, useKeyboard } from "./keyboard";
import { Entrance, LoginPage } from "./login_page";
import { resolve } from "./routes";
import { Sidebar } from "./sidebar";

function Console() {
  const route = useRoute();
  const { Page, section, key } = resolve(route);
  useKeyboard(key, route.params.page);
  const skip = (event: Event) => {
    event.preventDefault();
    focusHeading();
  };
  return (
    <div class="console">
      <a class="skip-link button" href="#content" onClick={skip}>
        Skip to the content
      </a>
      <Sidebar section={section} />
      <main id="content" class="stack">
        <Page key={key} />
      </main>
      <Banner />
      <ActionHost />
    </div>
  );
}

/** Nothing polls unless somebody is logged in, because the server audits each rejected request. */
export function App() {
  const state = useStore(login);
  switch (state.phase) {
    case "in":
      return (
        <ServiceProvider identity={state.identity}>
          <Console />
        </ServiceProvider>
      );
    case "out":
      return <LoginPage expired={state.expired} />;
    case "checking":
      return state.error ? (
        <Entrance title="Connecting">
          <Failure error={state.error} />
        </Entrance>
      ) : null;
  }
}
