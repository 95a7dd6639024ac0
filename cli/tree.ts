import { ROLE, TOKEN, USER } from './tree/access.ts'
import { ALERT } from './tree/alert.ts'
import { BACKUP_TARGET } from './tree/backup-target.ts'
import { CERTIFICATE } from './tree/certificate.ts'
import { CLUSTER } from './tree/cluster.ts'
import { CONTEXT, LOGIN, LOGOUT } from './tree/context.ts'
import { type CommandGroup, type LeafCommand, shared } from './tree/entry.ts'
import { GIT } from './tree/git.ts'
import { HOST } from './tree/host.ts'
import { IMAGE } from './tree/image.ts'
import { JOB } from './tree/job.ts'
import { MANAGER } from './tree/manager.ts'
import { NETWORK } from './tree/network.ts'
import { NODE } from './tree/node.ts'
import { CONFIG, SECRET } from './tree/payload.ts'
import { PROXY } from './tree/proxy.ts'
import { ROUTE } from './tree/route.ts'
import { SERVICE } from './tree/service.ts'
import { STACK } from './tree/stack.ts'
import { SWARM } from './tree/swarm.ts'
import { VOLUME } from './tree/volume.ts'

/** The top-level commands by heading, in the order in which the help lists them. */
export const COMMAND_SECTIONS: Readonly<Record<string, readonly (LeafCommand | CommandGroup)[]>> = {
  'Common commands': [
    {
      name: 'init',
      summary: 'initialize a new cluster (shortcut for swarm init)',
      load: () => import('./commands/swarm/init.ts'),
    },
    {
      name: 'join',
      summary: 'join a cluster (shortcut for swarm join)',
      load: () => import('./commands/swarm/join.ts'),
    },
    {
      name: 'deploy',
      summary: 'deploy or update a stack from Compose files',
      load: () => import('./commands/cluster/deploy.ts'),
    },
    {
      name: 'ps',
      summary: 'list tasks',
      load: () => import('./commands/cluster/ps.ts'),
    },
    {
      name: 'logs',
      summary: 'show the logs of services and tasks',
      load: () => import('./commands/cluster/logs.ts'),
    },
    {
      name: 'exec',
      summary: "run a command in a task's container",
      load: () => import('./commands/container/exec.ts'),
    },
    {
      name: 'run',
      summary: "run a one-off command with a service's image and settings",
      load: () => import('./commands/container/run.ts'),
    },
    {
      name: 'restart',
      summary: 'restart stacks or services one task at a time',
      load: () => import('./commands/cluster/restart.ts'),
    },
    {
      name: 'ui',
      summary: 'print a login link for the web console',
      load: () => import('./commands/ui.ts'),
    },
  ],
  'Workload commands': [
    SERVICE,
    STACK,
    GIT,
    JOB,
    ROUTE,
    {
      name: 'rebalance',
      summary: 'move tasks from overloaded nodes to less busy nodes',
      load: () => import('./commands/cluster/rebalance.ts'),
    },
  ],
  'Resource commands': [NETWORK, VOLUME, BACKUP_TARGET, SECRET, CONFIG, CERTIFICATE, IMAGE],
  'Cluster commands': [
    SWARM,
    NODE,
    HOST,
    MANAGER,
    CLUSTER,
    PROXY,
    ALERT,
    {
      name: 'upgrade',
      summary: 'upgrade all nodes to this version, one at a time',
      load: () => import('./commands/upgrade.ts'),
    },
  ],
  'Remote access commands': [LOGIN, LOGOUT, CONTEXT],
  'Access control commands': [
    USER,
    ROLE,
    TOKEN,
    {
      name: 'audit',
      summary: 'show the audit log',
      load: () => import('./commands/audit.ts'),
    },
  ],
  'Troubleshooting commands': [
    {
      name: 'status',
      summary: 'list the problems that need attention, and how to fix them',
      load: () => import('./commands/cluster/status.ts'),
    },
    {
      name: 'why',
      summary: 'explain why a service or task is pending or has failed',
      aliases: ['explain'],
      load: () => import('./commands/cluster/why.ts'),
    },
    {
      name: 'cp',
      summary: "copy files to or from a task's container",
      load: () => import('./commands/container/cp.ts'),
    },
    {
      name: 'port-forward',
      summary: "forward local ports to a task's container",
      load: () => import('./commands/container/port-forward.ts'),
    },
    {
      name: 'events',
      summary: 'show cluster events and their causes',
      load: () => import('./commands/cluster/events.ts'),
    },
    {
      name: 'info',
      summary: 'show information about this node and the cluster',
      load: () => import('./commands/cluster/info.ts'),
    },
    {
      name: 'doctor',
      summary: 'check whether this host meets the requirements for a node',
      load: shared('doctor', () => import('./commands/separate.ts')),
    },
  ],
  'Other commands': [
    {
      name: 'completion',
      summary: 'generate a shell completion script',
      load: () => import('./commands/cluster/completion.ts'),
    },
    {
      name: 'version',
      summary: 'show version information',
      load: () => import('./commands/cluster/version.ts'),
    },
  ],
}

/** All top-level commands. */
export const TREE: readonly (LeafCommand | CommandGroup)[] = Object.values(COMMAND_SECTIONS).flat()
