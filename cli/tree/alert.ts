import type { CommandGroup } from './entry.ts'

const CHANNEL: CommandGroup = {
  name: 'channel',
  summary: 'manage the destinations of alerts',
  children: [
    {
      name: 'create',
      summary: 'send alerts to email, a chat service or a webhook',
      load: () => import('../commands/alert/channel-create.ts'),
    },
    {
      name: 'ls',
      summary: 'list alert channels',
      aliases: ['list'],
      load: () => import('../commands/alert/channel-ls.ts'),
    },
    {
      name: 'rm',
      summary: 'remove alert channels',
      aliases: ['remove'],
      load: () => import('../commands/alert/channel-rm.ts'),
    },
    {
      name: 'test',
      summary: 'send a test message to an alert channel',
      load: () => import('../commands/alert/channel-test.ts'),
    },
  ],
}

export const ALERT: CommandGroup = {
  name: 'alert',
  summary: 'get notified of problems',
  children: [
    CHANNEL,
    {
      name: 'ls',
      summary: 'list the current alerts and their delivery state',
      aliases: ['list'],
      load: () => import('../commands/alert/ls.ts'),
    },
    {
      name: 'silence',
      summary: 'suppress the alerts of a node, stack or service for a while',
      load: () => import('../commands/alert/silence.ts'),
    },
  ],
}
