import hooks from "eslint-plugin-react-hooks";
import typescript from "typescript-eslint";

export default typescript.config({ ignores: ["src/data/schema.d.ts"] }, typescript.configs.recommendedTypeChecked, {
  languageOptions: { parserOptions: { projectService: true } },
  plugins: { "react-hooks": hooks },
  rules: {
    // The plugin's other rules are for React's compiler, and do not recognize Preact's refs.
    "react-hooks/rules-of-hooks": "error",
    "react-hooks/exhaustive-deps": "error",
    eqeqeq: ["error", "always", { null: "ignore" }],
    "max-lines": ["error", 600],
    "no-restricted-properties": [
      "error",
      { object: "JSON", property: "parse", message: "It rounds large integers. Use parse from data/json." },
    ],
    "no-restricted-syntax": [
      "error",
      { selector: "JSXAttribute[name.name='dangerouslySetInnerHTML']", message: "Text from jobs must stay text." },
      { selector: "ImportExpression, TSImportType", message: "Use an import statement, which Oxlint checks for cycles." },
    ],
  },
});
