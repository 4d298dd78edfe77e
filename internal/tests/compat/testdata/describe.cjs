// describe.cjs NODE_MODULES SOURCE prints the public names of the TypeScript client, as lines "name: fact".
const [modules, source] = process.argv.slice(2);
const ts = require(`${modules}/typescript`);

const index = `${source}/index.ts`;
const options = { strict: true, target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.NodeNext, types: [] };
const program = ts.createProgram([index], options);
const checker = program.getTypeChecker();

// Programs receive these and never construct them, so they may gain required fields, but no field may gain a type.
const received = "AttemptLog ChildCounts Children DeadChild FailedAttempt Inserted Job JobInfo Result ResultRow SentSignal".split(" ");

const text = (type) => checker.typeToString(type, undefined, ts.TypeFormatFlags.NoTruncation);
const alternatives = (type) => (type.isUnion() ? type.types : [type]).map(text).sort();
const print = (name, fact) => console.log(`${name.replaceAll(": ", ":")}: ${fact}`);
const needs = (name, list) => print(`${name} (required)`, ["needs", ...list].join(" "));

function isPublic(symbol) {
  const node = symbol.declarations?.[0];
  if (!node?.getSourceFile().fileName.startsWith(source) || symbol.name.startsWith("#")) return false;
  const hidden = ts.getCombinedModifierFlags(node) & ts.ModifierFlags.NonPublicAccessibilityModifier;
  return !hidden && !symbol.getJsDocTags().some((tag) => tag.name === "internal");
}

function describeSignature(name, signature) {
  print(name, `returns ${text(signature.getReturnType())}`);
  signature.typeParameters?.forEach((_, i) => print(`${name}<${i}>`, "accepted"));
  signature.parameters.forEach((p, i) => describeType(`${name}(${i})`, checker.getTypeOfSymbol(p), true));
  const required = signature.parameters.filter((p) => !checker.isOptionalParameter(p.valueDeclaration));
  needs(name, required.keys());
}

function describeMembers(name, type, isInput) {
  const members = type.getProperties().filter(isPublic);
  for (const member of members) describeType(`${name}.${member.name}`, checker.getTypeOfSymbol(member), isInput);
  const required = members.filter((member) => !(member.flags & ts.SymbolFlags.Optional)).map((member) => member.name);
  if (isInput) needs(name, required);
}

// An input has a line for each alternative, so that more may be added.
function describeType(name, type, isInput) {
  const signature = type.getCallSignatures().at(-1); // the most general overload
  if (signature) return describeSignature(name, signature);
  if (!isInput) return print(name, alternatives(type).join(" | "));
  for (const one of type.isUnion() ? type.types : [type]) {
    if (one.symbol?.flags & ts.SymbolFlags.TypeLiteral && one.getProperties().length) describeMembers(name, one, true);
    else print(`${name} as ${text(one)}`, "accepted");
  }
}

for (const exported of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(index)))) {
  const { name } = exported;
  const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
  const type = checker.getDeclaredTypeOfSymbol(symbol);
  if (symbol.flags & ts.SymbolFlags.Class) {
    print(name, ts.isTypeOnlyExportDeclaration(exported.declarations[0]) ? "type" : "class");
    for (let base = type; (base = base.getBaseTypes()?.[0]); ) print(`${name} extends ${text(base)}`, "yes");
    describeSignature(`${name}.constructor`, checker.getTypeOfSymbol(symbol).getConstructSignatures().at(-1));
    describeMembers(name, type, false);
  } else if (symbol.flags & ts.SymbolFlags.Interface) {
    describeMembers(name, type, !received.includes(name));
  } else {
    describeType(name, symbol.flags & ts.SymbolFlags.Value ? checker.getTypeOfSymbol(symbol) : type, true);
  }
}
