import { ArchiveX, ArrowRightLeft, CircleCheck, Ellipsis, Pencil, Pin, PinOff, RotateCcw, Trash2, type IconNode } from "lucide";
import type { VNode } from "preact";
import { Button } from "../ui/button";
import { Dialog, openDialog } from "../ui/dialog";
import { DeleteDialog, KeepDialog } from "./dead-dialogs";
import { Scope, type DeadSelection } from "./dead-selection";
import { DecisionDialog } from "./decisions";
import { EditDialog } from "./edit-dialog";
import { MoveDeadDialog } from "./move";
import { RetryDialog } from "./retry-dialog";

function MoreDialog({ selection }: { selection: DeadSelection }) {
  const actions: [string, IconNode, string, VNode][] = [
    ["Complete", CircleCheck, "Supply the result yourself.", <DecisionDialog action="complete" selection={selection} />],
    ["Move", ArrowRightLeft, "Change the queue or kind.", <MoveDeadDialog selection={selection} />],
    ["Keep", Pin, "Exempt from retention. A retry still restores them.", <KeepDialog keep selection={selection} />],
    ["Stop keeping", PinOff, "Let retention purge them.", <KeepDialog keep={false} selection={selection} />],
  ];
  return (
    <Dialog title="More actions">
      <Scope selection={selection} />
      <ul class="stack options">
        {actions.map(([name, icon, effect, dialog]) => (
          <li key={name} class="menu-line">
            <Button icon={icon} onClick={() => openDialog(dialog)}>
              {name}
            </Button>
            <span class="muted">{effect}</span>
          </li>
        ))}
      </ul>
    </Dialog>
  );
}

/** The buttons for some dead letters. In a row, they are quiet. scope follows each verb, as in "Retry all". */
export function DeadActions({ select, inRow, scope }: { select: () => DeadSelection; inRow?: boolean; scope?: string }) {
  const kind = inRow ? "quiet" : undefined;
  const button = (verb: string, icon: IconNode, dialog: () => VNode) => (
    <Button kind={kind} icon={icon} label={inRow ? verb : undefined} onClick={() => openDialog(dialog())}>
      {!inRow && (scope ? `${verb} ${scope}` : verb)}
    </Button>
  );
  return (
    <>
      {button(scope ? "Edit" : "Edit args", Pencil, () => (
        <EditDialog selection={select()} />
      ))}
      {button("Delete", Trash2, () => (
        <DeleteDialog selection={select()} />
      ))}
      {button("Dismiss", ArchiveX, () => (
        <DecisionDialog action="dismiss" selection={select()} />
      ))}
      <Button kind={kind} icon={Ellipsis} label="More actions" onClick={() => openDialog(<MoreDialog selection={select()} />)}>
        {!inRow && "More"}
      </Button>
      <Button kind={inRow ? undefined : "primary"} icon={RotateCcw} onClick={() => openDialog(<RetryDialog selection={select()} />)}>
        {scope ? `Retry ${scope}` : "Retry"}
      </Button>
    </>
  );
}
