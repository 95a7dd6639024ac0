import type { CommandGroup } from './entry.ts'

export const NETWORK: CommandGroup = {
  name: 'network',
  summary: 'manage networks',
  aliases: ['net'],
  children: [
    {
      name: 'create',
      summary: 'create a network',
      load: () => import('../commands/network/create.ts'),
    },
    {
      name: 'ls',
      summary: 'list networks',
      aliases: ['list'],
      load: () => import('../commands/network/ls.ts'),
    },
    {
      name: 'inspect',
      summary: 'show detailed information about networks',
      load: () => import('../commands/network/inspect.ts'),
    },
    {
      name: 'update',
      summary: 'add subnets to a network',
      load: () => import('../commands/network/update.ts'),
    },
    {
      name: 'encrypt',
      summary: 'encrypt the traffic between nodes on all existing networks',
      load: () => import('../commands/network/encrypt.ts'),
    },
    {
      name: 'rm',
      summary: 'remove networks',
      aliases: ['remove'],
      load: () => import('../commands/network/rm.ts'),
    },
    {
      name: 'doctor',
      summary: 'test network connectivity between nodes',
      load: () => import('../commands/network/doctor.ts'),
    },
    {
      name: 'resolve',
      summary: 'show how a DNS name resolves for a task',
      load: () => import('../commands/network/resolve.ts'),
    },
    {
      name: 'trace',
      summary: 'trace the path of a packet between tasks',
      load: () => import('../commands/network/trace.ts'),
    },
  ],
}
