import { type CommandGroup, shared } from './entry.ts'

export const STACK: CommandGroup = {
  name: 'stack',
  summary: 'manage stacks deployed from Compose files',
  children: [
    {
      name: 'deploy',
      summary: 'deploy a new stack or update an existing stack',
      aliases: ['up'],
      load: () => import('../commands/stack/deploy.ts'),
    },
    {
      name: 'ls',
      summary: 'list stacks',
      aliases: ['list'],
      load: () => import('../commands/stack/ls.ts'),
    },
    {
      name: 'ps',
      summary: 'list the tasks of a stack',
      load: () => import('../commands/stack/ps.ts'),
    },
    {
      name: 'services',
      summary: 'list the services of a stack',
      load: () => import('../commands/stack/services.ts'),
    },
    {
      name: 'history',
      summary: 'list the revisions of a stack',
      load: shared('stack', () => import('../commands/revision/history.ts')),
    },
    {
      name: 'diff',
      summary: 'show the differences between two revisions',
      load: shared('stack', () => import('../commands/revision/diff.ts')),
    },
    {
      name: 'rollback',
      summary: 'roll back a stack to an earlier revision',
      load: () => import('../commands/stack/rollback.ts'),
    },
    {
      name: 'checkpoint',
      summary: "copy a stack's data, so that a rollback can restore it",
      load: () => import('../commands/stack/checkpoint.ts'),
    },
    {
      name: 'checkpoints',
      summary: 'list the checkpoints of a stack',
      load: () => import('../commands/stack/checkpoints.ts'),
    },
    {
      name: 'pin',
      summary: 'pin a revision so that it is never pruned from the history',
      load: shared('stack', () => import('../commands/revision/pin.ts')),
    },
    {
      name: 'backup',
      summary: "back up all of a stack's data as one set",
      load: () => import('../commands/stack/backup.ts'),
    },
    {
      name: 'backups',
      summary: "list a stack's backups",
      load: () => import('../commands/stack/backups.ts'),
    },
    {
      name: 'restore',
      summary: "restore all of a stack's data from a backup",
      load: () => import('../commands/stack/restore.ts'),
    },
    {
      name: 'clone',
      summary: 'start a sealed copy of a stack, with its data',
      load: () => import('../commands/stack/clone.ts'),
    },
    {
      name: 'stop',
      summary: 'stop stacks, keeping their data and settings',
      load: () => import('../commands/stack/stop.ts'),
    },
    {
      name: 'start',
      summary: 'start stopped stacks',
      load: () => import('../commands/stack/start.ts'),
    },
    {
      name: 'purge-logs',
      summary: 'delete the retained logs of stacks',
      load: () => import('../commands/stack/purge-logs.ts'),
    },
    {
      name: 'rm',
      summary: 'remove stacks',
      aliases: ['remove', 'down'],
      load: () => import('../commands/stack/rm.ts'),
    },
    {
      name: 'export',
      summary: 'write a stack as a project for Docker Compose',
      load: () => import('../commands/stack/export.ts'),
    },
    {
      name: 'config',
      summary: 'validate Compose files and print the merged result',
      load: () => import('../commands/stack/config.ts'),
    },
  ],
}
