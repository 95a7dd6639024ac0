import type { ExampleTable } from './example.ts'

export const GIT_EXAMPLES: ExampleTable = {
  'git history': [['List the latest attempts', 'shop']],
  'git link': [
    [
      'Deploy every push to main, and report the outcome on the commit',
      'shop https://git.example.com/acme/shop.git --branch main --token-file token.txt --status gitea',
    ],
    [
      'Use SSH, and print a new deploy key to add to the repository',
      'shop git@git.example.com:acme/shop.git',
    ],
    ['Change a variable, and deploy the stack with it', 'shop --env LOG_LEVEL=debug'],
  ],
  'git logs': [
    ['Follow the deploys of a stack', '--follow shop'],
    ['Show an earlier attempt', '--attempt 12 shop'],
  ],
  'git ls': [['List all links', '']],
  'git pause': [['Deploy nothing during an incident', 'shop']],
  'git resume': [['Deploy new commits again', 'shop']],
  'git sync': [
    ['Try the newest commit again, and wait for the outcome', 'shop'],
    ['Return to an earlier commit, with the current variables', 'shop --commit 1a2b3c4'],
    ['End a build that hangs', 'shop --cancel'],
  ],
  'git unlink': [['Stop deploying from Git, and keep the stack', 'shop']],
}
