import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  {
    languageOptions: { globals: globals.browser },
    rules: { eqeqeq: ["error", "smart"], "no-eval": "error", "no-var": "error", "prefer-const": "error" },
  },
  // Only the web UI is limited to a browser's globals.
  { ignores: ["jettra-server/ui/**"], languageOptions: { globals: globals.node } },
];
