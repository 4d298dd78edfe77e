import { Download } from "lucide";
import { useState } from "preact/hooks";
import { download, Problem } from "../data/api";
import { ActionDialog } from "../ui/action";
import { Button } from "../ui/button";
import { openDialog } from "../ui/dialog";
import { Check, Choice, useForm } from "../ui/form";
import { Notice } from "../ui/layout";

interface Props {
  id: number;
  /** Whether some children have not finished. */
  pending: boolean;
}

export const formats: [string, string, string][] = [
  ["csv", "CSV", "For spreadsheets."],
  ["jsonl", "JSON Lines", "For programs."],
];

function ResultsDialog({ id, pending }: Props) {
  const [form, bind] = useForm({ format: "csv", partial: false });
  const [incomplete, setIncomplete] = useState(false);
  const run = async () => {
    try {
      await download("/trees/{id}/results", { id, ...form });
    } catch (error) {
      if (!(error instanceof Problem) || error.status !== 409) throw error;
      setIncomplete(true);
      throw new Error(error.message.replace("set partial=true", 'choose "Only what is left"'), { cause: error });
    }
    return {};
  };
  return (
    <ActionDialog noReason title="Download results" confirm="Download" run={run}>
      <p class="muted">{`One row for each child of job #${id}, with its key, args, state, and result or error.`}</p>
      <Choice label="Format" options={formats} {...bind("format")} />
      {pending && <Notice tone="info">Children that have not finished have no result yet.</Notice>}
      {incomplete && <Check label="Only what is left" hint="Omits the children that are no longer in the history." {...bind("partial")} />}
    </ActionDialog>
  );
}

export function ResultsButton(props: Props) {
  return (
    <Button icon={Download} onClick={() => openDialog(<ResultsDialog {...props} />)}>
      Results
    </Button>
  );
}
