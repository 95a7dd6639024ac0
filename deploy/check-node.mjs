// Exits with an explanation if Node.js is too old. npm only warns about `engines`, and the code
// would otherwise fail later with an error that does not name the cause.
const REQUIRED_MAJOR = 26

if (Number.parseInt(process.versions.node, 10) < REQUIRED_MAJOR) {
  console.error(
    `Error: Skein needs Node.js ${REQUIRED_MAJOR} or newer, but ${process.execPath} is ${process.version}; ` +
      'install a newer version from https://nodejs.org/en/download',
  )
  process.exit(1)
}
