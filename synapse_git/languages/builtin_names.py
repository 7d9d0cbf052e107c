"""List the common names that each language supplies without an import.

Python needs no list here, because its `builtins` module has the names.
"""

_JAVASCRIPT = """
    AbortController Array Blob Boolean Buffer CustomEvent Date Document Element Error Event EventTarget Exclude File
    FormData Function Headers Image Intl JSON Map Math Node Number Object Omit Partial Pick Promise Proxy Range
    Readonly Record Reflect RegExp Request Required Response ReturnType Set String Symbol Text TextDecoder TextEncoder
    URL URLSearchParams WeakMap WeakRef WeakSet WebSocket Worker __dirname __filename after afterAll afterEach alert
    atob before beforeAll beforeEach btoa clearInterval clearTimeout close confirm console crypto decodeURIComponent
    describe document encodeURIComponent escape event expect exports fetch global globalThis history isFinite isNaN it
    localStorage location module name navigator open parseFloat parseInt performance print process prompt
    queueMicrotask requestAnimationFrame require self setImmediate setInterval setTimeout structuredClone test
    unescape window
"""
_GO = """
    any append bool byte cap clear close comparable complex copy delete error float32 float64 imag int int8 int16 int32
    int64 len make max min new panic print println real recover rune string uint uint8 uint16 uint32 uint64 uintptr
"""
_RUST = """
    AsMut AsRef Box Clone Copy Default Drop Eq Err Extend Fn FnMut FnOnce From FromIterator Into IntoIterator Iterator
    None Ok Option Ord PartialEq PartialOrd Result Send Sized Some String Sync ToOwned ToString TryFrom TryInto Vec
    align_of assert assert_eq assert_ne dbg drop eprintln format matches panic print println size_of todo unreachable
    vec write writeln
"""
_JAVA = """
    AutoCloseable Boolean Byte Character Class Comparable Deprecated Double Enum Error Exception Float Integer Iterable
    Long Math Module Number Object Override Package Process Record Runnable Runtime RuntimeException Short String
    StringBuilder System Thread Throwable Void clone equals getClass hashCode notify toString wait
"""

OF = {
    "JavaScript": frozenset(_JAVASCRIPT.split()),
    "Go": frozenset(_GO.split()),
    "Rust": frozenset(_RUST.split()),
    "Java": frozenset(_JAVA.split()),
}
