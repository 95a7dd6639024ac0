import type { ExampleTable } from './example.ts'

export const ALERT_EXAMPLES: ExampleTable = {
  'alert channel create': [
    ['Send all alerts to an ntfy topic, and prompt for its URL', 'ops --type ntfy'],
    [
      'Send the alerts and deploys of some stacks to the Slack URL on standard input',
      'shop --type slack --url-stdin --stack "shop*" --deploys',
    ],
  ],
  'alert channel ls': [['List all alert channels', '']],
  'alert channel rm': [['Remove an alert channel', 'ops']],
  'alert channel test': [['Check that a channel receives messages', 'ops']],
  'alert ls': [['List the current alerts', '']],
  'alert silence': [
    ['Send nothing about a node during its maintenance', 'h2 --for 2h'],
    ['End the silence early', 'h2 --cancel'],
  ],
}
