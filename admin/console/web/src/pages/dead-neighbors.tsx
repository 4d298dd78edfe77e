import { ChevronLeft, ChevronRight } from "lucide";
import { useQuery } from "../data/query";
import { href } from "../data/route";
import { Button } from "../ui/button";

function Neighbor({ id, previous }: { id: number; previous: boolean }) {
  const other = useQuery("/jobs/{id}/next-dead", { id, previous }, { every: "never" }).data?.path.at(-1);
  const name = `${previous ? "Previous" : "Next"} dead letter in the tree`;
  return (
    <Button
      kind="quiet"
      icon={previous ? ChevronLeft : ChevronRight}
      label={name}
      disabled={!other}
      href={other && href(`/dead-letters/${other.id}`)}
    />
  );
}

/** Steps through the dead letters of a tree. */
export function DeadNeighbors({ id }: { id: number }) {
  return (
    <span class="nowrap">
      <Neighbor id={id} previous />
      <Neighbor id={id} previous={false} />
    </span>
  );
}
