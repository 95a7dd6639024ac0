import type { ExampleTable } from './example.ts'

/** Usage examples for services, jobs and stacks. */
export const WORKLOAD_EXAMPLES: ExampleTable = {
  deploy: [
    ['Deploy the Compose file in the current directory', ''],
    ['Preview the changes to the shop stack', '--name shop --dry-run compose.yaml'],
    ['Release the images that the staging stack runs', '--name shop --images-from staging'],
  ],
  ps: [
    ['List the active tasks in the cluster', ''],
    ['List the tasks of the web service, including stopped tasks', 'web'],
  ],
  logs: [
    ['Follow the logs of two services', '--follow --tail 20 web worker'],
    ['Search a stack, including its removed tasks', '--since 72h --grep "order 4711" --stack shop'],
  ],
  exec: [
    ['Open a shell in a task of the web service', '-it web sh'],
    ['Run a command as another user in the first slot of db', '--user postgres db.1 psql -l'],
  ],
  run: [
    ['Run a migration, even if the service does not start', 'shop_web bin/rails db:migrate'],
    ['Open a shell in a new container of the service', '-it --entrypoint sh shop_web'],
    ['Run a long command in the background', '--detach --timeout 2h shop_web bin/reindex'],
  ],
  cp: [
    ['Copy a file from a task to the current directory', 'db.1:/tmp/dump.sql .'],
    ['Copy the contents of a directory into a task', './site/. web.2:/srv/www'],
  ],
  'port-forward': [
    ['Make the database available on localhost:5432', 'db.1 5432'],
    ['Forward local port 8080 to port 80, and any free port to port 9090', 'web 8080:80 :9090'],
  ],
  status: [
    ['List the current problems', ''],
    ['Print the problems for a script', '--format json'],
  ],
  why: [
    ['Explain the state of the web service', 'web'],
    ['Explain the state of a single task', 'web.2'],
  ],
  rebalance: [
    ['Preview which tasks would move', '--dry-run'],
    ['Rebalance the web service, two tasks at a time', '--max-moves 2 web'],
  ],
  'service create': [
    [
      'Run three replicas of nginx and publish them on port 8080',
      '--name web --replicas 3 --publish 8080:80 nginx:1.27',
    ],
    ['Serve nginx over HTTPS by host name', '--name site --route www.example.com nginx:1.27'],
    ['Run one task on every node', '--name exporter --mode global prom/node-exporter'],
    ['Run a job every day at 03:00', '--name report --schedule "0 3 * * *" example/report:1.0'],
  ],
  'service ls': [['List the global services', '--filter mode=global']],
  'service ps': [
    [
      'List the tasks of the web service that should be running',
      '--filter desired-state=running web',
    ],
  ],
  'service inspect': [['Show a service in a human-readable format', '--pretty web']],
  'service scale': [['Scale two services', 'web=5 worker=2']],
  'service update': [
    ['Roll out a new image', '--image nginx:1.28 web'],
    [
      'Try a new image on one canary task for 10 minutes first',
      '--image nginx:1.28 --canary 1 --bake 10m web',
    ],
    ['Set an environment variable', '--env-add LOG_LEVEL=debug web'],
  ],
  'service rollback': [
    ['Roll back the last update', 'web'],
    ['Roll back to revision 3', '--to 3 web'],
  ],
  'service pause': [['Pause the update of the web service', 'web']],
  'service resume': [['Resume the update of the web service', 'web']],
  'service replace': [['Start the second replica empty, because its host is gone', 'redis.2']],
  'service promote': [['Accept the canary and update the remaining tasks', 'web']],
  'service revert': [['Discard the canary and keep the current revision', 'web']],
  'service history': [['List the revisions of the web service', 'web']],
  'service diff': [['Compare revisions 3 and 5', 'web 3 5']],
  'service pin': [['Keep revision 3 regardless of the revision limit', 'web 3']],
  'service rm': [['Remove two services', 'web worker']],
  'service logs': [
    ['Show the last 10 minutes of logs with timestamps', '--since 10m --timestamps web'],
  ],
  'job run': [['Run the report job now and wait for it to finish', 'report']],
  'job history': [['List the recent runs of the report job', 'report']],
  'stack deploy': [
    ['Deploy the shop stack', '-c compose.yaml shop'],
    [
      'Apply an override file and remove services that are no longer declared',
      '-c compose.yaml -c compose.prod.yaml --prune shop',
    ],
  ],
  'stack ls': [['List all stacks', '']],
  'stack ps': [['List the tasks of the shop stack', 'shop']],
  'stack services': [['List the services of the shop stack', 'shop']],
  'stack history': [['List the revisions of the shop stack', 'shop']],
  'stack diff': [['Compare revisions 3 and 5', 'shop 3 5']],
  'stack rollback': [
    ['Preview a rollback to revision 3', '--to 3 --dry-run shop'],
    ['Roll back a release, and restore the data from before it', '--with-data shop'],
  ],
  'stack checkpoint': [
    ['Copy the data of the shop stack before a risky change', 'shop'],
    ['Delete a checkpoint', '--remove 3k9x1c7w shop'],
  ],
  'stack checkpoints': [['List the checkpoints that a rollback can restore', 'shop']],
  'stack pin': [['Keep revision 3 regardless of the revision limit', 'shop 3']],
  restart: [
    ['Restart all services of the shop stack', 'shop'],
    ['Restart one service', 'shop_web'],
  ],
  'stack backup': [
    [
      "Back up all of the shop stack's data to other nodes every hour",
      '--to cluster --every 1h shop',
    ],
  ],
  'stack backups': [['List the backups of the shop stack', 'shop']],
  'stack restore': [
    ["Restore the shop stack's data as it was two hours ago", '--at 2h shop'],
    ["Refresh the staging stack with the shop's latest backup", 'shop --into staging'],
    [
      'Restore it in a new cluster, after a deploy',
      '--from s3://backups/shop --secret backups shop',
    ],
  ],
  'stack clone': [
    ["Start a sealed copy of the shop stack on today's data", 'shop trial'],
    [
      "Look at yesterday's data, without the mail service",
      '--at 24h --without mail shop yesterday',
    ],
  ],
  'stack stop': [['Stop the shop stack until it is needed again', 'shop']],
  'stack purge-logs': [['Delete everything that the shop stack has logged so far', 'shop']],
  'stack start': [['Start the stopped shop stack', 'shop']],
  'stack rm': [['Remove the shop stack but keep its volumes', 'shop']],
  'stack export': [
    ['Show where the data of shop is, and how to gather it on h1', '--dry-run --node h1 shop'],
    ['Write a project that Docker Compose runs', 'shop ./shop-compose'],
  ],
  'stack config': [
    ['Print the result of merging two Compose files', '-c compose.yaml -c compose.prod.yaml'],
  ],
}
