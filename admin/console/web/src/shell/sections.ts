import {
  CalendarClock,
  CircleX,
  Cpu,
  Database,
  Gauge,
  Hourglass,
  Layers,
  LayoutDashboard,
  List,
  ListChecks,
  Network,
  ScrollText,
  Users,
  Workflow,
} from "lucide";

/** The entries of the navigation, in groups. "g" followed by the key goes there. */
export const sections = [
  { group: "", path: "/", name: "Overview", icon: LayoutDashboard, key: "o" },
  { group: "Work", path: "/dead-letters", name: "Dead letters", icon: CircleX, key: "d" },
  { group: "Work", path: "/trees", name: "Trees", icon: Network, key: "t" },
  { group: "Work", path: "/jobs", name: "Jobs", icon: List, key: "j" },
  { group: "Work", path: "/signals", name: "Signals", icon: Hourglass, key: "i" },
  { group: "Work", path: "/impact", name: "Impact", icon: Users, key: "m" },
  { group: "Recurring", path: "/pipelines", name: "Pipelines", icon: Workflow, key: "p" },
  { group: "Recurring", path: "/schedules", name: "Schedules", icon: CalendarClock, key: "s" },
  { group: "Capacity", path: "/queues", name: "Queues", icon: Layers, key: "q" },
  { group: "Capacity", path: "/limits", name: "Limits", icon: Gauge, key: "l" },
  { group: "Capacity", path: "/workers", name: "Workers", icon: Cpu, key: "w" },
  { group: "Capacity", path: "/storage", name: "Storage", icon: Database, key: "e" },
  { group: "Changes", path: "/bulks", name: "Bulk operations", icon: ListChecks, key: "b" },
  { group: "Changes", path: "/audit", name: "Audit log", icon: ScrollText, key: "a" },
];
