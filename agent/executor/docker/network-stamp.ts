/** Detects that the engine's networks have not changed, without listing them. */
export class NetworkStamp {
  #changes = 0
  #isStreamOpen = false
  #isResponsive = true

  /** Undefined while a change could go unreported. */
  get value(): number | undefined {
    return this.#isStreamOpen && this.#isResponsive ? this.#changes : undefined
  }

  networkChanged(): void {
    this.#changes += 1
  }

  streamChanged(isOpen: boolean): void {
    this.#isStreamOpen = isOpen
    this.#changes += 1
  }

  /** A frozen engine keeps its event stream open, so there is no stamp until a check succeeds. */
  async suspendUntil(check: Promise<void>): Promise<void> {
    this.#isResponsive = false
    await check
    this.#isResponsive = true
  }
}
