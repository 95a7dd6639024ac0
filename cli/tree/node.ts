import type { CommandGroup } from './entry.ts'

export const NODE: CommandGroup = {
  name: 'node',
  summary: 'manage nodes',
  children: [
    {
      name: 'ls',
      summary: 'list nodes',
      aliases: ['list'],
      load: () => import('../commands/node/ls.ts'),
    },
    {
      name: 'inspect',
      summary: 'show detailed information about nodes',
      load: () => import('../commands/node/inspect.ts'),
    },
    {
      name: 'update',
      summary: "update a node's labels, availability or role",
      load: () => import('../commands/node/update.ts'),
    },
    {
      name: 'drain',
      summary: 'move all tasks off a node',
      load: () => import('../commands/node/drain.ts'),
    },
    {
      name: 'promote',
      summary: 'promote workers to managers',
      load: () => import('../commands/node/promote.ts'),
    },
    {
      name: 'demote',
      summary: 'demote managers to workers',
      load: () => import('../commands/node/demote.ts'),
    },
    {
      name: 'rm',
      summary: 'remove nodes',
      aliases: ['remove'],
      load: () => import('../commands/node/rm.ts'),
    },
    {
      name: 'unfence',
      summary: "run this node's fenced tasks without a quorum",
      load: () => import('../commands/node/unfence.ts'),
    },
    { name: 'ps', summary: 'list tasks on nodes', load: () => import('../commands/node/ps.ts') },
  ],
}
