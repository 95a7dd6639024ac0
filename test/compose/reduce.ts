// Reduces the files of a failing project to the lines that the failure needs.

type Texts = ReadonlyMap<string, string>

/** Limit of attempts, each of which runs Compose. */
const ATTEMPTS_MAX = 400

/**
 * Removes files, then lines with all that is indented below them, as long as `fails` stays true.
 *
 * @param texts contents by file name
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
  // Removing a reference frees what it refers to, so repeat until a pass removes nothing.
  for (let before: Texts | undefined; before !== best; ) {
    before = best
    for (const name of best.keys()) {
      if (await adopt(new Map([...best].filter(([other]) => other !== name)))) continue
      let lines = (best.get(name) ?? '').split(/(?<=\n)/)
      for (let at = 0; at < lines.length; ) {
        const rest = lines.toSpliced(at, blockLength(lines, at))
        if (rest.length > 0 && (await adopt(new Map(best).set(name, rest.join(''))))) lines = rest
        else at++
      }
    }
  }
  return best
}

/** The number of lines from `at` on that belong to it. */
function blockLength(lines: readonly string[], at: number): number {
  const depth = depthOf(lines[at] ?? '')
  const length = lines.slice(at + 1).findIndex(line => depthOf(line) <= depth)
  return length < 0 ? lines.length - at : length + 1
}

/** An item of a list is deeper than a key in the same column. */
function depthOf(line: string): number {
  return /^ *(?:-(?=\s))?/.exec(line)?.[0].length ?? 0
}
