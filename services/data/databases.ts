// The recognizer of databases. The files in the data decide, and a known name can only add to what
// they show, as for a server that has not written anything yet. Nodes search the files with
// agent/volumes/find-databases.ts, and the managers store the result in DataMark.databases.
// @see docs/design/volumes.md#databases
import { posix } from 'node:path'
import {
  type DataMark,
  type HostPath,
  type Mount,
  MountType,
  type Service,
  type Task,
  type TaskSpec,
  type Volume,
} from '../../proto/index.ts'
import { volumeOfMount } from './bound-volume.ts'
import { isWithin, normalPath } from './host-path.ts'

const POSTGRES = /^(?:\S*\/)?(?:postgres|postmaster)$/
const REDIS = /^(?:\S*\/)?(?:redis|redis-stack|valkey|keydb)-server$/
/** Flags with which these servers exit before they open their data. */
const QUERY_FLAG = /^(?:-[vVC?]|--(?:version|help|describe-config|test-memory|check-system))$/

/** Where the images of databases keep their data, whatever a derived image is called. */
const DATABASE_TARGET = /^\/(?:var\/lib|bitnami)\/(?:postgresql|rabbitmq)(?:\/|$)/
/** An image or a program. */
const DATABASE_NAME =
  /(?:^|\/)(?:postgres|postgis|redis|valkey|keydb|nats|rabbitmq|(?:eclipse-)?mosquitto|couchdb|zookeeper|mysql|mariadb|mongo|etcd)(?:-server)?(?:[:@]|$)/
/** Unlike "redis", these words of a script are rarely the name of a host. */
const SERVER_PROGRAM = /^(?:\S*\/)?(?:redis|redis-stack|valkey|keydb|nats|rabbitmq)-server$/
/** Tells a known server's data apart from its configuration, logs and dumps. */
const DATA_TARGET = /data|jetstream|etcd$|^\/(?:var\/lib|bitnami)\//

/**
 * Entries that only a server creates, so that directories with dumps do not match. These servers
 * do not notice a second one in another container.
 */
export const UNLOCKED_ENTRIES: readonly string[] = [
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

/** Also has the servers that keep a second one out with a file lock, which fails its task. */
export const DATABASE_ENTRIES: readonly string[] = [
  ...UNLOCKED_ENTRIES,
  'ibdata1', // MySQL and MariaDB
  'WiredTiger', // MongoDB
]

/**
 * Data files and journals, including those of embedded databases. Several processes may share one,
 * but a backup must not read it while it changes. The last two are ClickHouse's and LevelDB's.
 */
export const DATABASE_FILE: RegExp =
  /\.(?:[flm]?db|sqlite3?|duckdb|bolt|aof|sst|ibd|wt|[lm]df|dbf|tlog)$|(?:^|[/._-])(?:wal|journal|commit|redo)(?:$|[/._\d-])|\/checksums\.txt$|(?:^|\/)0\d{3,}\.log$/i

/** In DataMark.databases, the data as a whole. */
export const WHOLE_DATA = '.'

/** What the cluster has recorded about the data that a service mounts. */
export interface DataRecords {
  marksOf(mount: Mount): readonly DataMark[]
  /** Whether another service mounts the volume. */
  hasOtherUsers(volume: string): boolean
}

export const NO_RECORDS: DataRecords = { marksOf: () => [], hasOtherUsers: () => false }

interface RecordReader {
  byName(kind: 'volume', name: string): readonly Volume[]
  get(kind: 'path', id: string): HostPath | undefined
  list(kind: 'service'): readonly Service[]
}

export interface ProcessConfig {
  readonly argv: readonly string[]
  readonly env: readonly string[]
  readonly dir: string
}

export function storedRecords(state: RecordReader, serviceId: string): DataRecords {
  const mountsVolume = ({ spec }: Service, name: string): boolean =>
    spec?.task?.container?.mounts.some(mount => volumeOfMount(mount)?.name === name) ?? false
  return {
    marksOf(mount) {
      const name = volumeOfMount(mount)?.name
      const data = name
        ? state.byName('volume', name)[0]
        : state.get('path', normalPath(mount.source))
      return data?.marks ?? []
    },
    hasOtherUsers: name =>
      state
        .list('service')
        .some(
          each =>
            each.id !== serviceId &&
            !each.oneOff &&
            !each.rollout?.hookOf &&
            mountsVolume(each, name),
        ),
  }
}

/** Whether a task can write to a database through one of its mounts. */
export function holdsDatabase(
  task: TaskSpec | null | undefined,
  mount: Mount,
  records: DataRecords,
): boolean {
  const { type, source, readOnly } = mount
  if (readOnly || source === '' || (type !== MountType.VOLUME && type !== MountType.BIND))
    return false
  return hasDatabaseFiles(mount, records) || isKnownDatabase(task ?? null, mount)
}

/** Returns a mount in which all replicas on a node would open the same database, undeclared. */
export function commonDatabaseMount(
  task: TaskSpec | null | undefined,
  records: DataRecords,
): Mount | undefined {
  return task?.container?.mounts.find(
    mount => !mount.volumeShared && !isPerTask(mount) && holdsDatabase(task, mount, records),
  )
}

export function isPerTask({ source, volumeSubpath }: Mount): boolean {
  return `${source}${volumeSubpath}`.includes('.Task.')
}

/** Whether a node has found exactly one database in the data, which all replicas there would open. */
export function hasSoleDatabase(mount: Mount, records: DataRecords): boolean {
  return records.marksOf(mount).some(mark => directoriesOf(mark).length === 1)
}

function directoriesOf({ databases }: DataMark): readonly string[] {
  return databases ? databases.split('\n') : []
}

function hasDatabaseFiles(mount: Mount, records: DataRecords): boolean {
  const paths = records.marksOf(mount).flatMap(directoriesOf)
  if (paths.includes(WHOLE_DATA)) return true
  const volume = volumeOfMount(mount)
  if (!volume || paths.length === 0) return false
  if (volume.subpath !== '')
    return paths.some(path => isWithin(normalPath(path), normalPath(volume.subpath)))
  // A database among other files may belong to another service that mounts the volume.
  return !records.hasOtherUsers(volume.name)
}

function isKnownDatabase(spec: TaskSpec | null, { target }: Mount): boolean {
  if (DATABASE_TARGET.test(target)) return true
  if (!spec?.container || !runsDatabase({ spec })) return false
  const { command, args, env, dir } = spec.container
  const configured = configuredDataDirectory({ argv: [...command, ...args], env, dir })
  return (
    DATA_TARGET.test(target) ||
    (configured !== undefined && isWithin(configured, normalPath(target)))
  )
}

/** Whether the image or the command has the name of a known server. */
export function runsDatabase({ spec }: Pick<Task, 'spec'>): boolean {
  const { image = '', command = [], args = [] } = spec?.container ?? {}
  const argv = [...command, ...args]
  if ([image, argv[0] ?? ''].some(name => DATABASE_NAME.test(name))) return true
  return hasProgram(wordsOf(argv), SERVER_PROGRAM)
}

function wordsOf(argv: readonly string[]): readonly string[] {
  return argv.flatMap(arg => arg.split(/[\s;&|'"]+/))
}

/** After a flag, a name is a user or a host, as in `pg_basebackup -U postgres -D /backup`. */
function hasProgram(words: readonly string[], name: RegExp): boolean {
  return words.some((word, at) => name.test(word) && !/^-(?!\w*c$|-$)/.test(words[at - 1] ?? ''))
}

export function startsDatabase([program = '', flag = '']: readonly string[]): boolean {
  return (POSTGRES.test(program) || REDIS.test(program)) && !QUERY_FLAG.test(flag)
}

/** Whether the spec overrides the directory in which the image's server stores its data. */
export function setsDataDirectory(task: TaskSpec | null | undefined): boolean {
  const { command = [], args = [], env = [] } = task?.container ?? {}
  const hasFlag = wordsOf([...command, ...args]).some(word => ['--dir', '-D'].includes(word))
  return hasFlag || env.some(entry => entry.startsWith('PGDATA='))
}

/** Returns where the server in a command line or script stores its data, even if it has none yet. */
export function configuredDataDirectory({ argv, env, dir }: ProcessConfig): string | undefined {
  const words = wordsOf(argv)
  const valueOf = (flag: string): string | undefined =>
    words.includes(flag) ? words[words.lastIndexOf(flag) + 1] : undefined
  if (words.some(word => REDIS.test(word))) return posix.resolve('/', dir, valueOf('--dir') ?? '.')
  if (!hasProgram(words, POSTGRES)) return undefined
  const variable = env.findLast(entry => entry.startsWith('PGDATA='))?.slice('PGDATA='.length)
  const path = variable ?? valueOf('-D')
  return path === undefined ? undefined : posix.resolve('/', dir, path)
}
