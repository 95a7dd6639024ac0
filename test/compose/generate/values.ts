// Generates free-form values (variables, labels, commands and env files), including syntax that
// parsers interpret differently.
import type { Draw } from './draw.ts'
import type { Yaml } from './yaml.ts'

/** The client's environment. */
export const SHELL = { HOME: '/home/user', FROM_SHELL: 'shell', SHARED: 'shell', EMPTY: '' }

const NAMES = ['MODE', 'DB_URL', 'TOKEN', 'SHARED', 'IN_DOTENV', 'FROM_SHELL', 'log.level', 'opt_1']

/** YAML source for scalars that are not strings, or that could be mistaken for another type. */
const ODD_SCALARS =
  `1 0 -1 +1 8080 010 089 0x1F 0o17 0b11 1_000 1.0 1.10 .5 5. 1e3 1E-7 12e03 1.5e+10
  1234567.0 0.00001 -0 -0.0 9007199254740993 18446744073709551616 12345678901234567890123 1.2.3 22:22
  1_0.5 0x_1 true True TRUE tRue false yes No on OFF y null Null ~
  00 0.10 1,000 1e 0e0 1e999`.split(/\s+/)

const STRINGS = [
  '',
  'production',
  'two words',
  ' padded ',
  'a=b=c',
  'postgres://user:p%40ss@db:5432/app?ssl=true&x=1',
  'it\'s "quoted"',
  'a # b',
  'back\\slash\\n',
  'größe ✓',
  'line 1\nline 2',
  '{"a": [1, 2], "b": {"c": null}}',
  '{{ .Name }} {{end}}',
  '-Xmx512m -Dx=y',
  '007',
  'true',
  '$$HOME $${HOME} $$$$',
  '$$2y$$05$$abc',
  'costs 5$',
  '$ (x) $1',
  '$FROM_SHELL/$IN_DOTENV.$UNSET-x',
  '${SHARED}${EMPTY}',
  '${UNSET:-a b:c}',
  '${UNSET:-{"a":1}}',
  '${SHARED:-{a}}-${UNSET:-b}',
  '${UNSET:-${IN_DOTENV:-x}/y}',
  '${UNSET:-$$x}',
  '${UNSET+set}${EMPTY+set}${EMPTY:+filled}',
  '${UNSET:-}',
  '${EMPTY?must be set}',
  '${COMPOSE_PROJECT_NAME}_x',
]

const BLOCK_SCALARS = ['|\none\n  two', '|-\na: $$b\n# c', '>\nfolded\ntext', '>-\n--a\n--b']

const COMMAND_LINES = [
  'serve',
  'serve --port 80  --verbose',
  `sh -c "echo $$HOME && sleep 1"`,
  `sh -c 'echo "a b"; exit 0'`,
  `run --name="a b" --empty "" x\\ y`,
  `printf "a\\"b\\n" 'c\\d'`,
  'run --mode ${UNSET:-fast} $FROM_SHELL',
  'migrate && serve',
  'serve > /dev/null 2>&1',
  'echo $$(date) `id`',
  'run #1 * ~',
]

const ENV_FILE_VALUES = [
  '',
  'plain',
  'two words  ',
  'value # comment',
  'a#b',
  '"double # quoted"',
  '"tab\\there\\nnext \\"q\\" \\\\ \\$x"',
  "'single $SHARED \\n'",
  "'it\\'s'",
  '"first\nsecond"',
  '"quoted" # comment',
  'a=b',
  '010',
  '{"a": "b"}',
  '$FROM_SHELL-${MODE}',
  '${TOKEN:-none}',
  '"${SHARED}/${IN_DOTENV}"',
  'pa$$word',
  'back\\slash',
  ' leading',
]

/** Generates `environment`, `labels` or `args` as a list or a mapping. Some keys have no value. */
export function variables(draw: Draw): Yaml {
  const names = draw.some(4, NAMES)
  if (draw.chance(0.45))
    return names.map(name =>
      draw.chance(0.15) ? name : draw.quoted(`${name}=${draw.pick(...STRINGS)}`),
    )
  const value = (): string =>
    draw.chance(0.15)
      ? draw.pick('', ...BLOCK_SCALARS)
      : draw.chance(0.35)
        ? draw.pick(...ODD_SCALARS)
        : draw.text(...STRINGS)
  return Object.fromEntries(names.map(name => [name, value()]))
}

export function labels(draw: Draw): Yaml {
  if (draw.chance(0.3)) return variables(draw)
  return draw.pairs(3, {
    'traefik.enable': ['true', 'false'],
    'traefik.http.routers.web.rule': ['Host(`${UNSET:-a.example}`) && PathPrefix(`/`)'],
    'com.example.team': ['shop', '', 'a=b'],
  })
}

export function command(draw: Draw): Yaml {
  if (draw.chance(0.4)) return draw.texts(3, 'serve', '--port=80', '-c', 'a b', '$$HOME', '80', '')
  if (draw.chance(0.2)) return draw.pick('>\nsh -c "a &&\nb"', '|\nserve\n--fast', '>-\nrun \\\n-v')
  return draw.text(...COMMAND_LINES)
}

export function envFileText(draw: Draw): string {
  const lines = draw.some(5, NAMES).map(name => {
    // Compose misreads a variable that has no value if it is on the last line and the file has no
    // trailing newline.
    if (draw.chance(0.1)) return draw.pick(`${name}\n`, `# ${name}=old`, '')
    const [prefix, equals] = [
      draw.pick('', '', '', 'export ', '  '),
      draw.pick('=', '=', '=', ' = ', ': '),
    ]
    return `${prefix}${name}${equals}${draw.pick(...ENV_FILE_VALUES)}`
  })
  return lines.join(draw.chance(0.1) ? '\r\n' : '\n') + draw.pick('\n', '\n', '')
}
