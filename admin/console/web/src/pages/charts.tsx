import type { ComponentChildren } from "preact";
import type { Schema } from "../data/api";
import { count, duration } from "../data/format";
import { useQuery } from "../data/query";
import { hrefWith, navigate, useRoute } from "../data/route";
import { Chart } from "../ui/chart";
import { Field } from "../ui/form";
import { Loaded } from "../ui/loaded";

type Stats = Schema["Stats"];

const ranges: [string, string][] = [
  ["15m", "Last 15 minutes"],
  ["", "Last hour"],
  ["6h", "Last 6 hours"],
  ["24h", "Last 24 hours"],
  ["7d", "Last 7 days"],
  ["30d", "Last 30 days"],
];

const compact = new Intl.NumberFormat("en-US", { notation: "compact", maximumFractionDigits: 1 });

function amount(n: number): string {
  return n < 100_000 ? count(Math.round(10 * n) / 10) : compact.format(n);
}

function Plots({ stats: { points, step_seconds } }: { stats: Stats }) {
  const times = points.map((point) => Date.parse(point.at) / 1000);
  const perMinute = (name: "completed" | "failed" | "dead") => points.map((point) => (60 * point[name]) / step_seconds);
  const level = (name: "ready" | "running" | "scheduled" | "mean_wait_seconds" | "max_wait_seconds") => points.map((point) => point[name]);
  const capped = points.some((point) => point.at_least);
  return (
    <div class="halves">
      <Chart
        title="Throughput per minute"
        times={times}
        format={amount}
        series={[{ name: "completed", tone: "good", values: perMinute("completed") }]}
      />
      <Chart
        title="Failures per minute"
        times={times}
        format={amount}
        series={[
          { name: "died", tone: "bad", values: perMinute("dead") },
          { name: "failed attempts", tone: "warn", values: perMinute("failed") },
        ]}
      />
      <Chart
        title={capped ? "Queue depth (at least)" : "Queue depth"}
        none="No reaper has sampled the queues in this range."
        times={times}
        format={amount}
        series={[
          { name: "ready", tone: "info", values: level("ready") },
          { name: "running", tone: "good", values: level("running") },
          { name: "scheduled", tone: "neutral", values: level("scheduled") },
        ]}
      />
      <Chart
        title="Waiting time"
        none="No job has started in this range."
        times={times}
        format={duration}
        series={[
          { name: "mean", tone: "info", values: level("mean_wait_seconds") },
          { name: "longest", tone: "warn", values: level("max_wait_seconds") },
        ]}
      />
    </div>
  );
}

/** Charts of the per-minute statistics, for the range and queue in the URL. The children come before them. */
export function Charts({ children }: { children: ComponentChildren }) {
  const { query } = useRoute();
  const [range, queue] = [query.get("range") ?? "", query.get("queue") ?? ""];
  const stats = useQuery("/stats", { range, queue }, { every: 10 });
  const queues = useQuery("/queues", {}, { every: "never" }).data?.queues.map(({ name }): [string, string] => [name, name]) ?? [];
  return (
    <>
      <div class="row inline-fields">
        <h2 class="grow">Activity</h2>
        <Field label="Queue" options={[["", "All"], ...queues]} value={queue} onChange={(queue) => navigate(hrefWith({ queue }))} />
        <Field label="Range" options={ranges} value={range} onChange={(range) => navigate(hrefWith({ range }))} />
      </div>
      {children}
      <Loaded query={stats}>{(stats) => <Plots stats={stats} />}</Loaded>
    </>
  );
}
