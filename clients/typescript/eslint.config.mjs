// `check lint` runs ESLint in the repository's root, so that it also sees the programs elsewhere.
import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import typescript from "typescript-eslint";
import { noImportCycle } from "./no-import-cycle.mjs";

const nodeGlobals = ["AbortController", "console", "performance", "process", "URL"];

export default defineConfig(
  js.configs.recommended,
  {
    rules: {
      eqeqeq: "error",
      "max-lines": ["error", 500],
      "max-lines-per-function": ["error", 70],
    },
  },
  // This file is generated, and grows with the API.
  { files: ["**/src/wire.ts"], rules: { "max-lines": "off" } },
  {
    files: ["**/*.mjs"],
    languageOptions: { globals: Object.fromEntries(nodeGlobals.map((name) => [name, "readonly"])) },
  },
  {
    files: ["**/*.ts", "**/*.mts"],
    extends: [typescript.configs.strictTypeChecked],
    plugins: { local: { rules: { "no-import-cycle": noImportCycle } } },
    languageOptions: {
      parserOptions: {
        project: "test/tsconfig.json",
        tsconfigRootDir: import.meta.dirname,
      },
    },
    rules: {
      "@typescript-eslint/no-confusing-void-expression": ["error", { ignoreArrowShorthand: true }],
      "@typescript-eslint/no-floating-promises": [
        "error",
        { allowForKnownSafeCalls: [{ from: "package", package: "node:test", name: "test" }] },
      ],
      "@typescript-eslint/restrict-template-expressions": ["error", { allowNumber: true }],
      "local/no-import-cycle": "error",
    },
  },
);
