/** Limits an action with a filter to what its dry run counted. A dry run by id has no time, and needs no limit. */
export function confirmed(plan: { as_of?: string; matched?: number } | null | undefined) {
  return plan?.as_of ? { as_of: plan.as_of, max_matched: plan.matched } : {};
}
