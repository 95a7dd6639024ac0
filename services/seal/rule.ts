// The building blocks with which each field of a spec declares what a sealed copy does with it.
// @see docs/design/clones.md#the-seal
import type { ConfigReference, Mount, SecretReference } from '../../proto/index.ts'

/** What the rules can ask about the copy, and how they report to the user. */
export interface SealContext {
  /** The copy's name. */
  readonly copy: string
  /** The name of the stack that it is a copy of. */
  readonly source: string
  /** Reports a setting that the copy does without, as a plural noun such as "ports". */
  drop(setting: string): void
  /** Reports a setting that cannot be sealed, such as "privileged mode". */
  reject(setting: string): void
  /** Returns the copy's network for the target of an attachment. */
  network(target: string): string
  /** Returns the copy's name for a service, or undefined if the service is outside the copy. */
  service(name: string): string | undefined
  /** Returns the copy's name for the named volume that a mount refers to. */
  volume(mount: Mount): string
  secret(reference: SecretReference): SecretReference
  config(reference: ConfigReference): ConfigReference
}

/** All that the rules for labels and networks need. */
export type DropContext = Pick<SealContext, 'copy' | 'drop'>

/** A rule without `seal` keeps the value. */
export interface SealRule<T, C = SealContext> {
  /** Must be idempotent, because admission applies it to a spec that a deploy has sealed. */
  readonly seal?: (value: T, context: C) => T | null
  /** See FieldPolicy.accepts. */
  readonly accepts?: (value: T) => void
}

type Table<T, C> = { readonly [K in keyof T & string]: SealRule<NonNullable<T[K]>, C> }

export interface MessageRule<T, C = SealContext> extends SealRule<T, C> {
  readonly seal: (value: T, context: C) => T
}

/** Declares a protobuf message. The type of `table` makes an undeclared field a compile error. */
export function fields<T extends object, C = SealContext>(table: Table<T, C>): MessageRule<T, C> {
  const rules = Object.entries(table as Readonly<Record<string, SealRule<unknown, C>>>)
  return {
    seal(message, context) {
      const result = { ...message } as Record<string, unknown>
      for (const [key, { seal }] of rules)
        if (seal && result[key] !== null && result[key] !== undefined)
          result[key] = seal(result[key], context)
      return result as T
    },
  }
}

export function items<T>({ seal }: SealRule<T>): SealRule<readonly T[]> {
  return {
    seal: (all, context) => all.flatMap(item => (seal ? (seal(item, context) ?? []) : item)),
  }
}

/** Declares a message that a copy never has. */
export function dropped<T extends object>(setting: string): SealRule<T> {
  return {
    seal(_, context) {
      context.drop(setting)
      return null
    },
  }
}

/** Declares a list that is always empty in a copy. */
export function emptied<T>(setting: string): SealRule<readonly T[], DropContext> {
  return {
    seal(all, context) {
      if (all.length > 0) context.drop(setting)
      return []
    },
  }
}
