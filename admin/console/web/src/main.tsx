import { render } from "preact";
import { theme } from "./data/store";
import { App } from "./shell/app";
import { escapeRenderedText } from "./ui/text";

function applyTheme() {
  document.documentElement.dataset.theme = theme.value;
}

applyTheme();
theme.subscribe(applyTheme);
escapeRenderedText();
render(<App />, document.getElementById("app") ?? document.body);
