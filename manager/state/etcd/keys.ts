// The cluster's keys in etcd. Everything that all managers follow is in one range, so that one
// watch reports it in etcd's order:
//   PREFIX/cluster               the cluster's id, sealed
//   PREFIX/head                  the time of the newest log entry, written at the same revision
//   PREFIX/chunks/ID/N           snapshots, in pieces
//   PREFIX/live/group/leader     the leader; attached to its lease
//   PREFIX/live/group/members/ID
//   PREFIX/live/group/present/ID attached to the member's lease
//   PREFIX/live/group/snapshot   the newest complete snapshot
//   PREFIX/live/log/TERM/N       the log
const WIDTH = 14

/** Formats a number as fixed-width hexadecimal, so that keys sort in numeric order. */
const ordered = (number: number): string => number.toString(16).padStart(WIDTH, '0')

/**
 * Returns the first key after all keys with the prefix `start`. The prefix must end with a slash.
 */
export const endOf = (start: string): string => `${start.slice(0, -1)}0`

/** The first key after `key`. */
export const after = (key: string): string => `${key}\0`

export class EtcdKeys {
  readonly cluster: string
  readonly head: string
  readonly chunks: string
  readonly live: string
  readonly group: string
  readonly leader: string
  readonly members: string
  readonly present: string
  readonly snapshot: string
  readonly log: string

  constructor(prefix: string) {
    this.cluster = `${prefix}/cluster`
    this.head = `${prefix}/head`
    this.chunks = `${prefix}/chunks/`
    this.live = `${prefix}/live/`
    this.group = `${this.live}group/`
    this.leader = `${this.group}leader`
    this.members = `${this.group}members/`
    this.present = `${this.group}present/`
    this.snapshot = `${this.group}snapshot`
    this.log = `${this.live}log/`
  }

  /** Key of the `count`th record written by the leader of `term`. */
  record(term: number, count: number): string {
    return `${this.log}${ordered(term)}/${ordered(count)}`
  }

  /** Prefix for the chunks of the snapshot taken at `index` in `term`. */
  snapshotChunks(term: number, index: number): string {
    return `${this.chunks}${ordered(term)}-${ordered(index)}/`
  }

  chunk(start: string, count: number): string {
    return start + ordered(count)
  }
}
