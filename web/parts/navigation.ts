// The console's top-level pages, for the sidebar, the search and the keyboard shortcuts.
import {
  Activity,
  Archive,
  Bell,
  Boxes,
  ClipboardList,
  Container,
  Crown,
  Disc3,
  Globe,
  HardDrive,
  KeyRound,
  Layers,
  LayoutDashboard,
  type LucideIcon,
  Map as MapIcon,
  Network,
  ScrollText,
  Server,
  Users,
} from 'lucide-preact'
import { may, mayInAnyStack } from '../live/permissions.ts'

/** A link to a page. Pressing `g` followed by its letter opens it. */
export type NavigationLink = readonly [text: string, path: string, letter: string, icon: LucideIcon]

/** The links, grouped by heading. */
export const NAVIGATION: readonly (readonly [heading: string, links: readonly NavigationLink[]])[] =
  [
    [
      '',
      [
        ['Overview', '/', 'o', LayoutDashboard],
        ['Map', '/map', 'm', MapIcon],
      ],
    ],
    [
      'Workloads',
      [
        ['Containers', '/containers', 'k', Container],
        ['Services', '/services', 's', Boxes],
        ['Stacks', '/stacks', 't', Layers],
        ['Routes', '/routes', 'u', Globe],
        ['Logs', '/logs', 'l', ScrollText],
      ],
    ],
    [
      'Storage',
      [
        ['Volumes', '/volumes', 'v', HardDrive],
        ['Backups', '/backups', 'b', Archive],
        ['Images', '/images', 'i', Disc3],
        ['Secrets and configs', '/secrets', 'c', KeyRound],
      ],
    ],
    [
      'Cluster',
      [
        ['Nodes', '/nodes', 'n', Server],
        ['Networks', '/networks', 'w', Network],
        ['Managers', '/managers', 'r', Crown],
        ['Alerts', '/alerts', 'x', Bell],
        ['Events', '/events', 'e', Activity],
      ],
    ],
    [
      'Access',
      [
        ['Users', '/people', 'p', Users],
        ['Audit', '/audit', 'a', ClipboardList],
      ],
    ],
  ]

/** Whether the user has permission to open the page. */
export function canOpenPage([, path]: NavigationLink): boolean {
  if (path === '/people' || path === '/audit') return may('people')
  return path !== '/logs' || mayInAnyStack('logs')
}
