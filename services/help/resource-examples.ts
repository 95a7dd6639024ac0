import type { ExampleTable } from './example.ts'

/** Usage examples for networks, volumes, secrets, configs and images. */
export const RESOURCE_EXAMPLES: ExampleTable = {
  'network create': [
    [
      'Create an overlay network that standalone containers can also join',
      '--attachable --subnet 10.20.0.0/24 backend',
    ],
  ],
  'network ls': [['Show how many addresses each network is using', '--usage']],
  'network inspect': [['Show a network and its endpoints', '--verbose backend']],
  'network update': [
    [
      'Add a subnet to a network that is running out of addresses',
      '--add-subnet 10.20.1.0/24 backend',
    ],
  ],
  'network encrypt': [
    ['Check the paths between the nodes, and list the unencrypted networks', '--dry-run'],
    ['Encrypt them', ''],
  ],
  'network rm': [['Remove an unused network', 'backend']],
  'network doctor': [
    ['Test the backend network between two nodes', '--node node1 --node node2 backend'],
  ],
  'network resolve': [['Show how the task web.1 resolves the name db', '--from web.1 db']],
  'network trace': [['Trace a packet from one task to another', 'web.1 db.1']],
  'volume create': [['Create a volume with a label', '--label team=shop pgdata']],
  'volume ls': [
    ['List the volumes stored on a node', '--filter node=node1'],
    ['List the data that restores and removed stacks have set aside', '--set-aside'],
  ],
  'volume inspect': [
    ['Show where a volume is stored and which services and containers mount it', 'pgdata'],
  ],
  'volume accept': [
    ['Start with an empty volume after its data was deleted', 'pgdata'],
    ['Use the directory that is now at a host path on node1', '--node node1 /mnt/disk/db'],
  ],
  'volume settle': [['Use the copy of the volume that is stored on node1', '--node node1 pgdata']],
  'volume move': [['Move a volume and its tasks to node2', '--to node2 pgdata']],
  'volume backup': [
    ['Back up a volume to other nodes every hour', '--to cluster --every 1h pgdata'],
    [
      'Also back it up to S3 every day, using the credentials in a secret',
      '--to s3://backups/shop --every 24h --secret backup-credentials pgdata',
    ],
    ['Stop the backups to S3', '--remove s3://backups/shop pgdata'],
  ],
  'volume backups': [['List the backups of a volume', 'pgdata']],
  'volume restore': [
    ["Replace the volume's data with the latest backup", 'pgdata'],
    ['Restore the latest backup into a new volume', '--as pgdata-copy pgdata'],
    ["Copy production's latest backup into staging", '--into shop-staging_db shop_db'],
    ['Put back the data that a restore replaced', '--set-aside pgdata-before-s8rpxxb5'],
    ['Cancel a restore', '--cancel pgdata'],
  ],
  'volume failover': [
    ['Restore a volume on node2 after its node was lost', '--to node2 pgdata'],
    ['Fail over automatically when the node has been down for 2 minutes', '--after 2m pgdata'],
  ],
  'volume rm': [['Remove a volume and its data', 'pgdata']],
  'volume prune': [['Remove all unused volumes, including named volumes', '--all']],
  'route logs': [
    ["Follow a site's server errors", '--status 5xx --follow shop.example.com'],
    ['Show the slow requests of the last hour', '--slow --since 1h'],
    ["Show one client's requests of the last hour", '--since 1h --grep 203.0.113.7'],
  ],
  'route ls': [
    ['List all routes', ''],
    ['List the routes of the shop stack without checking DNS', '--filter target=shop_ --no-dns'],
  ],
  'route stats': [
    ['Show the traffic of all routes', ''],
    [
      'Print the current rate of 5xx responses of a site',
      "--format '{{.ErrorsPerSecond}}' shop.example.com",
    ],
  ],
  'route why': [
    ['Explain all routes of a host name', 'shop.example.com'],
    ['Find the route that receives a request', 'https://shop.example.com/api/orders'],
  ],
  'backup-target create': [
    [
      'Allow the shop stack to back up its volumes to an S3 bucket',
      '--to s3://backups/volumes --secret backup-credentials --stack shop offsite',
    ],
  ],
  'backup-target ls': [['List all backup targets', '']],
  'backup-target rm': [['Remove a backup target', 'offsite']],
  'secret create': [['Create a secret from a file', 'db-password ./password.txt']],
  'secret ls': [['List the secrets that have a given label', '--filter label=team=shop']],
  'secret inspect': [
    ["Show a secret's metadata in a human-readable format", '--pretty db-password'],
  ],
  'secret rm': [['Remove an unused secret', 'db-password']],
  'config create': [['Create a config from a file', 'nginx-conf ./nginx.conf']],
  'config ls': [['List the configs that have a given label', '--filter label=team=shop']],
  'config inspect': [['Show a config in a human-readable format', '--pretty nginx-conf']],
  'config rm': [['Remove an unused config', 'nginx-conf']],
  'image ls': [['List images and the nodes that have them', '--nodes']],
  'image pull': [['Pull an image on two nodes', 'postgres:17 node2 node3']],
  'image push': [['Copy a locally built image to two nodes', 'shop/web:1.4 node2 node3']],
}
