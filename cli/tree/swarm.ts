import type { CommandGroup } from './entry.ts'

export const SWARM: CommandGroup = {
  name: 'swarm',
  summary: 'manage cluster membership and settings',
  children: [
    {
      name: 'init',
      summary: 'initialize a new cluster with this node as its first manager',
      load: () => import('../commands/swarm/init.ts'),
    },
    {
      name: 'join',
      summary: 'join a cluster as a worker or manager',
      load: () => import('../commands/swarm/join.ts'),
    },
    {
      name: 'leave',
      summary: 'leave the cluster',
      load: () => import('../commands/swarm/leave.ts'),
    },
    {
      name: 'join-token',
      summary: 'show or rotate join tokens',
      load: () => import('../commands/swarm/join-token.ts'),
    },
    {
      name: 'metrics-token',
      summary: 'show or rotate the token that Prometheus needs',
      load: () => import('../commands/swarm/metrics-token.ts'),
    },
    {
      name: 'update',
      summary: 'update the cluster settings',
      load: () => import('../commands/swarm/update.ts'),
    },
    {
      name: 'ca',
      summary: 'show or rotate the root CA certificate',
      load: () => import('../commands/swarm/ca.ts'),
    },
    {
      name: 'unlock',
      summary: 'unlock a manager after a restart',
      load: () => import('../commands/swarm/unlock.ts'),
    },
    {
      name: 'unlock-key',
      summary: 'show or rotate the unlock key',
      load: () => import('../commands/swarm/unlock-key.ts'),
    },
    {
      name: 'info',
      summary: "show this node's membership status",
      load: () => import('../commands/swarm/info.ts'),
    },
  ],
}
