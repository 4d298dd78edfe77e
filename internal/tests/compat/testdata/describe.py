"""Prints the public names of the Python client in the folder that is its argument, as lines "name: fact"."""

import ast
import inspect
import re
import sys

sys.path.insert(0, sys.argv[1])
coppice = __import__("coppice")

# Programs receive these and never construct them, so their constructors may change.
RECEIVED = {"Children", "DeadChild", "Inserted", "Job", "Result"}


def accepts(name, annotation):
    """Prints a line for each alternative, so that more may be added."""
    text = getattr(annotation, "__forward_arg__", annotation)
    if not isinstance(text, str):  # a TypedDict with a key such as "from" is made by a call, which evaluates its types
        text = inspect.formatannotation(text)
    for alternative in re.findall(r"'\w+'", text) if text.startswith("Literal") else text.split(" | "):
        print(f"{name} as {alternative}: accepted")


def describe_function(name, function):
    signature = inspect.signature(function)
    parameters = list(signature.parameters.values())[1:]
    print(f"{name}: {'async ' * inspect.iscoroutinefunction(function)}returns", re.sub(r"\b_\w+", "T", str(signature.return_annotation)))
    print(f"{name} (required): needs", *(p.name for p in parameters if p.default is p.empty))
    for position, p in enumerate(parameters):
        if p.kind != p.KEYWORD_ONLY:
            print(f"{name}({p.name}) position: {position}")
        is_sentence = isinstance(p.default, str) and " " in p.default  # which a release may reword
        if p.default is not p.empty and not is_sentence:
            print(f"{name}({p.name}) default: {p.default!r}")
        accepts(f"{name}({p.name})", p.annotation)


def bare_type(cls, annotation):
    """Returns an attribute's type for programs that name a generic class without arguments."""
    defaults = dict(re.findall(r'TypeVar\("(\w+)", default=(\w+)\)', inspect.getsource(inspect.getmodule(cls))))
    return defaults.get(ast.unparse(annotation), ast.unparse(annotation))


def describe_class(name, cls):
    for base in cls.__mro__[1:-1]:
        if not base.__name__.startswith("_"):
            print(f"{name} extends {base.__name__}: yes")
    for field, annotation in getattr(cls, "__annotations__", {}).items():
        print(f"{name}.{field}: attribute\n{name}.{field} type: {annotation}")
    for node in ast.walk(ast.parse(inspect.getsource(cls))):
        target = node.target if isinstance(node, ast.AnnAssign) else node
        assigned = isinstance(target, ast.Attribute) and isinstance(target.ctx, ast.Store)
        if assigned and re.fullmatch(r"self\.[a-z]\w*", ast.unparse(target)):
            print(
                f"{name}.{target.attr}: attribute" if target is node else f"{name}.{target.attr} type: {bare_type(cls, node.annotation)}"
            )
    for member, value in inspect.getmembers(cls):
        if member in ("__enter__", "__exit__"):
            print(f"{name}.{member}: defined")
        elif member.startswith("_") and (member != "__init__" or name in RECEIVED):
            continue
        elif isinstance(value, property):
            print(f"{name}.{member}: attribute\n{name}.{member} type: {value.fget.__annotations__['return']}")
        elif inspect.isfunction(value):
            describe_function(f"{name}.{member}", value)


for name in coppice.__all__:
    value = getattr(coppice, name)
    print(f"{name}: exported")
    if hasattr(value, "__required_keys__"):
        print(f"{name} (required): needs", *sorted(value.__required_keys__))
        for field, annotation in value.__annotations__.items():
            accepts(f"{name}.{field}", annotation)
    elif inspect.isclass(value):
        describe_class(name, value)
    for alternative in getattr(value, "__args__", ()):
        accepts(name, alternative.__name__)
