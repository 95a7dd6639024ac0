import type { CommandGroup } from './entry.ts'

export const ROUTE: CommandGroup = {
  name: 'route',
  summary: 'inspect the host names and paths that lead to services',
  children: [
    {
      name: 'logs',
      summary: 'show the requests that the proxies have recorded',
      load: () => import('../commands/route/logs.ts'),
    },
    {
      name: 'ls',
      summary: 'list routes',
      aliases: ['list'],
      load: () => import('../commands/route/ls.ts'),
    },
    {
      name: 'stats',
      summary: 'show the traffic of routes',
      load: () => import('../commands/route/stats.ts'),
    },
    {
      name: 'why',
      summary: 'explain where the requests for an address go, or why they fail',
      load: () => import('../commands/route/why.ts'),
    },
  ],
}
