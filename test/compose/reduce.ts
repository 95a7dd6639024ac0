// Reduces the files of a failing project to the lines needed to reproduce the failure.

type Texts = ReadonlyMap<string, string>

/** Maximum number of attempts. Each attempt runs Compose. */
const ATTEMPTS_MAX = 400

/**
 * Minimizes a failing project by removing whole files, and then lines together with their indented
 * blocks, as long as `fails` still returns true.
 * @param texts file contents by file name
 */
export async function reduced(
  texts: Texts,
  fails: (candidate: Texts) => Promise<boolean>,
): Promise<Texts> {
  let best = texts
  let attempts = 0
  const adopt = async (candidate: Texts): Promise<boolean> => {
    if (attempts++ >= ATTEMPTS_MAX || !(await fails(candidate))) return false
    best = candidate
    return true
  }
  // Removing a reference can make its target removable, so repeat until an iteration removes
  // nothing.
  for (let before: Texts | undefined; before !== best;) {
    before = best
    for (const name of best.keys()) {
      if (await adopt(new Map([...best].filter(([other]) => other !== name)))) continue
      let lines = (best.get(name) ?? '').split(/(?<=\n)/)
      for (let at = 0; at < lines.length;) {
        const rest = lines.toSpliced(at, blockLength(lines, at))
        if (rest.length > 0 && (await adopt(new Map(best).set(name, rest.join(''))))) lines = rest
        else at++
      }
    }
  }
  return best
}

/** Returns the number of lines in the block that starts at line `at`. */
function blockLength(lines: readonly string[], at: number): number {
  const depth = depthOf(lines[at] ?? '')
  const length = lines.slice(at + 1).findIndex(line => depthOf(line) <= depth)
  return length < 0 ? lines.length - at : length + 1
}

/** Returns a line's nesting depth. A list item is deeper than a key in the same column. */
function depthOf(line: string): number {
  return /^ *(?:-(?=\s))?/.exec(line)?.[0].length ?? 0
}
