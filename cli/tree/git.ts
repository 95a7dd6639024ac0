import { type CommandGroup, shared } from './entry.ts'

export const GIT: CommandGroup = {
  name: 'git',
  summary: 'deploy stacks from Git repositories on every push',
  children: [
    {
      name: 'history',
      summary: 'list the latest deploys from Git',
      load: () => import('../commands/git/history.ts'),
    },
    {
      name: 'link',
      summary: 'link a stack to a branch, or change its link',
      load: () => import('../commands/git/link.ts'),
    },
    {
      name: 'logs',
      summary: 'show the output of a deploy from Git',
      load: () => import('../commands/git/logs.ts'),
    },
    {
      name: 'ls',
      summary: 'list Git links',
      aliases: ['list'],
      load: () => import('../commands/git/ls.ts'),
    },
    {
      name: 'pause',
      summary: 'stop deploying new commits',
      load: shared('pause', () => import('../commands/git/change.ts')),
    },
    {
      name: 'resume',
      summary: 'deploy new commits again',
      load: shared('resume', () => import('../commands/git/change.ts')),
    },
    {
      name: 'sync',
      summary: 'deploy the newest commit now',
      load: () => import('../commands/git/sync.ts'),
    },
    {
      name: 'unlink',
      summary: 'remove a link, and keep its stack',
      load: shared('unlink', () => import('../commands/git/change.ts')),
    },
  ],
}
