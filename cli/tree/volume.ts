import { copyAdvice } from '../volume/copy-advice.ts'
import type { CommandGroup } from './entry.ts'

export const VOLUME: CommandGroup = {
  name: 'volume',
  summary: 'manage volumes and their backups',
  advice: { words: ['cp', 'copy', 'clone'], next: copyAdvice() },
  children: [
    {
      name: 'create',
      summary: 'create a volume',
      load: () => import('../commands/volume/create.ts'),
    },
    {
      name: 'ls',
      summary: 'list volumes',
      aliases: ['list'],
      load: () => import('../commands/volume/ls.ts'),
    },
    {
      name: 'inspect',
      summary: 'show detailed information about volumes',
      load: () => import('../commands/volume/inspect.ts'),
    },
    {
      name: 'settle',
      summary: 'choose which copy to use when a volume exists on several nodes',
      load: () => import('../commands/volume/settle.ts'),
    },
    {
      name: 'accept',
      summary: 'let tasks start although the data of a volume or host path is missing',
      load: () => import('../commands/volume/accept.ts'),
    },
    {
      name: 'move',
      summary: 'move a volume and its tasks to another node',
      load: () => import('../commands/volume/move.ts'),
    },
    {
      name: 'backup',
      summary: 'back up a volume, or schedule regular backups',
      load: () => import('../commands/volume/backup.ts'),
    },
    {
      name: 'backups',
      summary: 'list the backups of a volume',
      load: () => import('../commands/volume/backups.ts'),
    },
    {
      name: 'restore',
      summary: 'restore a backup in place or into another volume',
      load: () => import('../commands/volume/restore.ts'),
    },
    {
      name: 'failover',
      summary: 'fail over a volume from a lost node, or configure automatic failover',
      load: () => import('../commands/volume/failover.ts'),
    },
    {
      name: 'rm',
      summary: 'remove unused volumes and their data',
      aliases: ['remove'],
      load: () => import('../commands/volume/rm.ts'),
    },
    {
      name: 'prune',
      summary: 'remove unused anonymous volumes, or all unused volumes with --all',
      load: () => import('../commands/volume/prune.ts'),
    },
  ],
}
