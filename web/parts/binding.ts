/** The properties that connect an input to its value. */
export interface Binding<T> {
  readonly value: T
  readonly change: (value: T) => void
}
