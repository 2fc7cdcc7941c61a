import "uplot/dist/uPlot.min.css";
import "./styles/base.css";
import "./styles/shell.css";
import "./styles/blocks.css";
import "./styles/status.css";
import "./styles/controls.css";
import "./styles/tables.css";
import "./styles/graphics.css";

import { render } from "preact";
import { App } from "./shell/app";
import { startLogin } from "./state/login";

startLogin();
render(<App />, document.body.appendChild(document.createElement("div")));
