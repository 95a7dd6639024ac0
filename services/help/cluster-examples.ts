import type { ExampleTable } from './example.ts'

/** Usage examples for cluster administration and access control. */
export const CLUSTER_EXAMPLES: ExampleTable = {
  'swarm init': [
    ['Initialize a cluster that other nodes reach through eth0', '--advertise-addr eth0'],
    [
      "Use a cloud's public address, which is behind NAT",
      '--advertise-addr 203.0.113.1 --local-addr eth0',
    ],
  ],
  'swarm join': [
    ['Join a cluster through the manager at 10.0.0.1', '--token-file join-token.txt 10.0.0.1:2377'],
  ],
  events: [
    [
      'Show the last hour of events for the web service',
      '--since 1h --filter service=web --no-follow',
    ],
  ],
  upgrade: [
    ['Check whether the cluster is ready for this version', '--dry-run --verify'],
    ['Upgrade all nodes', ''],
  ],
  audit: [['Show failed and denied requests from the last day', '--failed --since 24h']],
  ui: [['Print a link that logs you in as alice', '--user alice']],
  info: [['Print the information as JSON', '--format json']],
  doctor: [['Check this host and its connection to a manager', '--manager 10.0.0.1:2377']],
  completion: [['Print the completion script for bash', 'bash']],
  version: [['Show the client and daemon versions', '']],
  daemon: [
    [
      'Run the daemon with a custom data directory and debug logging',
      '--data-dir /srv/skein --log-level debug',
    ],
    ['Serve the console and remote clients on port 8443', '--api-listen 0.0.0.0:8443'],
  ],
  'swarm leave': [['Remove this node from its cluster', '']],
  'swarm join-token': [
    ['Print the command that joins a new worker', 'worker'],
    ['Rotate the manager join token', '--rotate manager'],
  ],
  'swarm metrics-token': [
    [
      'Write the token and the CA certificate for Prometheus',
      '--out deploy/prometheus/credentials',
    ],
    ['Replace the token', '--rotate'],
  ],
  'swarm update': [['Keep the last 10 stopped tasks of each replica', '--task-history-limit 10']],
  'swarm ca': [['Rotate the root CA and all node certificates', '--rotate']],
  'swarm unlock': [['Unlock this manager, entering the key at the prompt', '']],
  'swarm unlock-key': [['Rotate the unlock key', '--rotate']],
  'swarm info': [["Print this node's membership status as JSON", '--format json']],
  'host add': [
    ['Add a host as a worker', 'root@10.0.0.4'],
    ['Add a host as a manager', '--manager root@10.0.0.2'],
  ],
  'node ls': [['List the manager nodes', '--filter role=manager']],
  'node inspect': [['Show a node in a human-readable format', '--pretty node1']],
  'node update': [
    ['Add a label to a node', '--label-add zone=a node1'],
    ['Return a drained node to service', '--availability active node1'],
  ],
  'node drain': [
    ['Preview what would happen to each task', '--dry-run node2'],
    ['Drain a node and move its volumes to other nodes', '--move-data node2'],
    ['Cancel a drain that is still moving volumes', '--cancel node2'],
  ],
  'node promote': [['Promote two workers to managers', 'node2 node3']],
  'node demote': [['Demote a manager to a worker', 'node3']],
  'node rm': [['Remove a node that is down or has left the cluster', 'node3']],
  'node unfence': [['Restart fenced databases on this host while the other hosts are off', '']],
  'node ps': [['List the tasks on a node', 'node2']],
  'cluster backup': [
    ['Write a backup to a file', 'cluster.backup'],
    ['Check that this version can read a backup file', 'verify cluster.backup'],
    [
      'Back up to S3 every hour and keep the last 48 backups',
      '--to s3://backups/cluster --secret cluster-backups --every 1h --keep 48',
    ],
  ],
  'cluster backups': [['List the scheduled backups', '']],
  'cluster restore': [
    ['Restore a cluster from a backup file', '--advertise-addr 10.0.0.1 cluster.backup'],
  ],
  'cluster recover': [['Make this node the only manager after quorum is permanently lost', '']],
  'manager status': [['Show the managers and how many failures the cluster can tolerate', '']],
  'manager repair': [['Repair the Raft log in a custom data directory', '--data-dir /srv/skein']],
  'user create': [
    ['Create a read-only user and prompt for a password', '--role viewer --password alice'],
  ],
  'user ls': [['List all users', '']],
  'user update': [["Replace a user's roles", '--role admin alice']],
  'user rm': [['Remove a user', 'alice']],
  'user passwd': [['Change your password interactively', '']],
  'user cert': [
    [
      'Write a certificate for alice that is valid for 30 days',
      '--out ./certs --expiry 720h alice',
    ],
  ],
  'role create': [
    [
      'Create a role that can view and deploy the shop stack',
      '--permission view --permission deploy --stack shop shop-deployer',
    ],
    [
      'Create a role that can route only shop.example.com and its subdomains',
      '--permission view --permission deploy --stack shop --domain shop.example.com shop-team',
    ],
  ],
  'role ls': [['List all roles and their permissions', '']],
  'role update': [['Apply a role to two stacks', '--stack shop --stack blog shop-deployer']],
  'role rm': [['Remove an unassigned role', 'shop-deployer']],
  'token create': [
    [
      'Create a token for a CI pipeline that expires in 30 days',
      '--role shop-deployer --expiry 720h ci',
    ],
  ],
  'token ls': [['List all tokens, certificates and sessions', '']],
  'token rm': [['Revoke a token', 'ci']],
}
