// Recognizes the databases that do not notice a second server in another container. MySQL, MongoDB,
// etcd and SQLite are not among them, because the kernel's file locks work across containers.
// @see docs/design/volumes.md#commands-and-databases
import { posix } from 'node:path'
import { type Mount, MountType, type ServiceSpec, type Task } from '../../proto/index.ts'

/** Marks the container of a hook or a one-off command. */
export const COMMAND_LABEL = 'io.skein.command'
/** The database directories that are read-only in a command's container, one per line. */
export const READ_ONLY_LABEL = 'io.skein.command.read-only'

const POSTGRES = /^(?:\S*\/)?(?:postgres|postmaster)$/
const REDIS = /^(?:\S*\/)?(?:redis|redis-stack|valkey|keydb)-server$/
/** Flags with which these servers exit before they open their data. */
const QUERY_FLAG = /^(?:-[vVC?]|--(?:version|help|describe-config|test-memory|check-system))$/

/** Where the images of databases keep their data, whatever a derived image is called. */
const DATABASE_TARGET = /^\/(?:var\/lib|bitnami)\/(?:postgresql|rabbitmq)(?:\/|$)/
/** An image or a program. */
const DATABASE_NAME =
  /(?:^|\/)(?:postgres|redis|valkey|keydb|nats|rabbitmq|(?:eclipse-)?mosquitto|couchdb|zookeeper)(?:-server)?(?:[:@]|$)/
/** Servers that cannot share a directory, whatever its mount target is. */
const SERVER_IMAGE = /(?:^|\/)(?:postgres|postgis|mysql|mariadb|mongo|etcd)(?:[:@]|$)/
export const DATA_TARGET = /data|jetstream|^\/(?:var\/lib|bitnami)\//

/** Entries that only a server creates, so that directories with dumps do not match. */
export const DATABASE_ENTRIES = [
  'postmaster.pid', // PostgreSQL
  'postmaster.opts',
  'appendonlydir', // Redis
  'appendonly.aof',
  'mnesia', // RabbitMQ
  'jetstream', // NATS
  'mosquitto.db',
  '_dbs.couch', // CouchDB
  'myid', // ZooKeeper
]

export interface ProcessConfig {
  readonly argv: readonly string[]
  readonly env: readonly string[]
  readonly dir: string
}

/** Whether the task is a hook or a one-off command, which borrows the volumes of a service. */
export function isCommand({ spec, oneOffSource }: Task): boolean {
  return Boolean(oneOffSource) || spec?.container?.labels[COMMAND_LABEL] !== undefined
}

export function runsDatabase({ spec }: Pick<Task, 'spec'>): boolean {
  const { image = '', command = [], args = [] } = spec?.container ?? {}
  const [program = ''] = [...command, ...args]
  return [image, program].some(name => DATABASE_NAME.test(name))
}

/** Returns a mount in which all replicas on a node would open the same database. */
export function commonDatabaseMount({ spec }: Pick<Task, 'spec'>): Mount | undefined {
  if (!spec?.container?.mounts.length) return undefined
  const { command, args, env, dir, mounts } = spec.container
  const isServer = runsDatabase({ spec })
  const words = [...command, ...args, ...env, dir].flatMap(text => text.split(/\s+/))
  const variable = words.filter(word => /[{$]/.test(word))
  return mounts.find(
    ({ type, source, volumeSubpath, target, readOnly }) =>
      (type === MountType.VOLUME || type === MountType.BIND) &&
      source !== '' &&
      !readOnly &&
      (DATABASE_TARGET.test(target) || (isServer && DATA_TARGET.test(target))) &&
      !`${source}${volumeSubpath}`.includes('.Task.') &&
      // As in `--dir /data/$HOSTNAME`, each replica may have its own directory.
      !variable.some(word => word.includes(`${target}/`)),
  )
}

/** Includes the servers that lock their files. */
export function isDatabase({ task }: ServiceSpec): boolean {
  return (
    SERVER_IMAGE.test(task?.container?.image ?? '') ||
    commonDatabaseMount({ spec: task }) !== undefined
  )
}

export function startsDatabase([program = '', flag = '']: readonly string[]): boolean {
  return (POSTGRES.test(program) || REDIS.test(program)) && !QUERY_FLAG.test(flag)
}

/** Returns where the server in a command line or script stores its data, even if it has none yet. */
export function configuredDataDirectory({ argv, env, dir }: ProcessConfig): string | undefined {
  const words = argv.flatMap(arg => arg.split(/[\s;&|'"]+/))
  const valueOf = (flag: string): string | undefined =>
    words.includes(flag) ? words[words.lastIndexOf(flag) + 1] : undefined
  if (words.some(word => REDIS.test(word))) return posix.resolve('/', dir, valueOf('--dir') ?? '.')
  // After a flag, "postgres" is a user or a host, as in `pg_basebackup -U postgres -D /backup`.
  const isFlagValue = (at: number): boolean => /^-(?!\w*c$)/.test(words[at - 1] ?? '')
  if (!words.some((word, at) => POSTGRES.test(word) && !isFlagValue(at))) return undefined
  const variable = env.findLast(entry => entry.startsWith('PGDATA='))?.slice('PGDATA='.length)
  const path = variable ?? valueOf('-D')
  return path === undefined ? undefined : posix.resolve('/', dir, path)
}

export function readOnlyAdvice(label: string): string {
  return `the database in ${label.replaceAll('\n', ', ')} was mounted read-only, because a task uses it; to write there, run the command inside that task, or stop the service first`
}
