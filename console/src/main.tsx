import "uplot/dist/uPlot.min.css";
import "./styles/base.css";
import "./styles/shell.css";
import "./styles/blocks.css";
import "./styles/status.css";
import "./styles/controls.css";
import "./styles/tables.css";
import "./styles/graphics.css";

import { render } from "preact";
import { urlOf } from "./api/base";
import { App } from "./shell/app";
import { startLogin } from "./state/login";

// The icon's address is relative, and the browser would resolve it again after each navigation.
document.querySelector("link[rel=icon]")?.setAttribute("href", urlOf("/ui/icon.svg"));

startLogin();
render(<App />, document.body.appendChild(document.createElement("div")));
