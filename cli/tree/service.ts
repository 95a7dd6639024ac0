import { type CommandGroup, shared } from './entry.ts'

export const SERVICE: CommandGroup = {
  name: 'service',
  summary: 'manage services',
  children: [
    {
      name: 'create',
      summary: 'create a service',
      load: () => import('../commands/service/create.ts'),
    },
    {
      name: 'ls',
      summary: 'list services',
      aliases: ['list'],
      load: () => import('../commands/service/ls.ts'),
    },
    {
      name: 'ps',
      summary: 'list the tasks of services',
      load: () => import('../commands/service/ps.ts'),
    },
    {
      name: 'inspect',
      summary: 'show detailed information about services',
      load: () => import('../commands/service/inspect.ts'),
    },
    {
      name: 'scale',
      summary: 'set the number of replicas for services',
      load: () => import('../commands/service/scale.ts'),
    },
    {
      name: 'update',
      summary: 'update a service',
      load: () => import('../commands/service/update.ts'),
    },
    {
      name: 'rollback',
      summary: 'roll back a service to an earlier revision',
      load: () => import('../commands/service/rollback.ts'),
    },
    {
      name: 'pause',
      summary: 'pause a service update',
      load: () => import('../commands/service/pause.ts'),
    },
    {
      name: 'resume',
      summary: 'resume a paused update',
      load: () => import('../commands/service/resume.ts'),
    },
    {
      name: 'replace',
      summary: 'start a replica without its data after its node is lost',
      load: () => import('../commands/service/replace.ts'),
    },
    {
      name: 'promote',
      summary: 'promote a pending or canary revision and continue the rollout',
      load: shared('promote', () => import('../commands/service/verdict.ts')),
    },
    {
      name: 'revert',
      summary: 'cancel a pending or canary revision before it is rolled out',
      load: shared('revert', () => import('../commands/service/verdict.ts')),
    },
    {
      name: 'history',
      summary: 'list the revisions of a service',
      load: shared('service', () => import('../commands/revision/history.ts')),
    },
    {
      name: 'diff',
      summary: 'show the differences between two revisions',
      load: shared('service', () => import('../commands/revision/diff.ts')),
    },
    {
      name: 'pin',
      summary: 'pin a revision so that it is never pruned from the history',
      load: shared('service', () => import('../commands/revision/pin.ts')),
    },
    {
      name: 'rm',
      summary: 'remove services',
      aliases: ['remove'],
      load: () => import('../commands/service/rm.ts'),
    },
    {
      name: 'logs',
      summary: 'show the logs of a service or task',
      load: () => import('../commands/service/logs.ts'),
    },
  ],
}
