// The last step of the build. Bundlers would otherwise read the files in dist/esm as CommonJS.
import { writeFileSync } from "node:fs";

writeFileSync("dist/esm/package.json", '{ "type": "module", "sideEffects": false }\n');
