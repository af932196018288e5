/**
 * Runs the text of a script in fengari, with the conversions of Redis. Each text is compiled once a process. Fengari is
 * Lua 5.3 with integers of 32 bits, and Redis has Lua 5.1 with doubles only. So every number enters as a float, and floats
 * are printed as 5.1 prints them.
 */
import { createRequire } from 'node:module';
import { type AnyReply, ErrorReply, OK } from '../reply.ts';

type State = { readonly isLuaState: true };

/** The part of fengari that is used; it has no types of its own. */
type Fengari = {
  readonly lua: Record<
    'LUA_REGISTRYINDEX' | 'LUA_TBOOLEAN' | 'LUA_TNUMBER' | 'LUA_TSTRING' | 'LUA_TTABLE' | 'LUA_TNIL',
    number
  > &
    Record<
      `lua_${'createtable' | 'gettop' | 'pcall' | 'pop' | 'pushnumber' | 'rawgeti' | 'rawlen' | 'rawseti' | 'settop' | 'tonumber' | 'type' | 'error'}`,
      (state: State, ...numbers: number[]) => number
    > & {
      lua_pushstring(state: State, text: Uint8Array): void;
      lua_pushboolean(state: State, value: boolean): void;
      lua_pushjsfunction(state: State, run: () => number): void;
      lua_getfield(state: State, index: number, name: Uint8Array): number;
      lua_setfield(state: State, index: number, name: Uint8Array): void;
      lua_toboolean(state: State, index: number): boolean;
      lua_tostring(state: State, index: number): Uint8Array;
    };
  readonly lauxlib: {
    luaL_newstate(): State;
    luaL_loadstring(state: State, text: Uint8Array): number;
    luaL_ref(state: State, index: number): number;
  };
  readonly lualib: { luaL_openlibs(state: State): void };
  to_luastring(text: string): Uint8Array;
  to_jsstring(text: Uint8Array): string;
};

type Call = (command: readonly string[]) => AnyReply;

const AS_IN_REDIS = `
local call, protected = ...
redis = {
  call = call,
  pcall = protected,
  set_repl = function(targets) call('set_repl', targets) end,
  REPL_NONE = 'none',
  REPL_ALL = 'all',
  error_reply = function(text) return {err = text} end,
  status_reply = function(text) return {ok = text} end,
}
local function asFloat(convert)
  return function(...) local number = convert(...) return number and number + 0.0 end
end
tonumber, math.floor, math.ceil = asFloat(tonumber), asFloat(math.floor), asFloat(math.ceil)
local format = string.format
string.format = function(pattern, ...) return format(pattern:gsub('%%(%d*)d', '%%%1.0f'), ...) end
unpack, table.unpack, io, os, require = table.unpack, nil, nil, nil, nil
setmetatable(_G, {
  __index = function(_, name) error('Script attempted to access nonexistent global variable ' .. name) end,
  __newindex = function() error('Attempt to modify a readonly table') end,
})`;

/** As `%.14g`. */
function printNumber(value: number): string {
  const rounded = Number(value.toPrecision(14));
  return Math.abs(rounded) < 1e14 ? String(rounded) : rounded.toExponential();
}

function loadFengari(): Fengari {
  const require = createRequire(import.meta.url);
  // These two import each other, and work only in this order. The other modules copy the settings when they are loaded.
  require('fengari/src/defs.js');
  Object.assign(require('fengari/src/luaconf.js'), {
    LUA_COMPAT_FLOATSTRING: true,
    lua_number2str: printNumber,
  });
  return require('fengari');
}

class Interpreter {
  readonly #fengari = loadFengari();
  readonly #lua = this.#fengari.lua;
  readonly #state = this.#fengari.lauxlib.luaL_newstate();
  readonly #compiled = new Map<string, number>();
  readonly #err = this.#fengari.to_luastring('err');
  readonly #ok = this.#fengari.to_luastring('ok');
  #call: Call = () => null;
  /** What the model itself has thrown; a script must not swallow it. */
  readonly #thrown: unknown[] = [];

  constructor() {
    this.#fengari.lualib.luaL_openlibs(this.#state);
    this.#load(AS_IN_REDIS);
    this.#lua.lua_pushjsfunction(this.#state, () => this.#callServer(true));
    this.#lua.lua_pushjsfunction(this.#state, () => this.#callServer(false));
    if (this.#lua.lua_pcall(this.#state, 2, 0, 0) !== 0) throw new Error(this.#text(-1));
  }

  run(source: string, keys: readonly string[], args: readonly string[], call: Call): AnyReply {
    const lua = this.#lua;
    const state = this.#state;
    this.#call = call;
    lua.lua_settop(state, 0);
    lua.lua_rawgeti(state, lua.LUA_REGISTRYINDEX, this.#compiled.get(source) ?? this.#compile(source));
    this.#push(keys);
    this.#push(args);
    const hasFailed = lua.lua_pcall(state, 2, 1, 0) !== 0;
    if (this.#thrown.length > 0) throw this.#thrown.splice(0)[0];
    const reply = this.#top();
    return hasFailed && !(reply instanceof ErrorReply) ? new ErrorReply(`ERR ${reply}`) : reply;
  }

  #load(source: string): void {
    const { lauxlib, to_luastring } = this.#fengari;
    if (lauxlib.luaL_loadstring(this.#state, to_luastring(source)) !== 0) throw new Error(this.#text(-1));
  }

  #compile(source: string): number {
    this.#load(`local KEYS, ARGV = ... ${source.replace(/^#!.*/, '')}`);
    const reference = this.#fengari.lauxlib.luaL_ref(this.#state, this.#lua.LUA_REGISTRYINDEX);
    this.#compiled.set(source, reference);
    return reference;
  }

  #callServer(raises: boolean): number {
    const lua = this.#lua;
    const state = this.#state;
    const count = lua.lua_gettop(state);
    const command: string[] = [];
    for (let index = 1; index <= count; index += 1) {
      const type = lua.lua_type(state, index);
      if (type === lua.LUA_TSTRING) command.push(this.#text(index));
      if (type === lua.LUA_TNUMBER) command.push(String(lua.lua_tonumber(state, index)));
    }
    let reply: AnyReply = new ErrorReply('ERR Lua redis lib command arguments must be strings or integers');
    try {
      if (command.length === count) reply = this.#call(command);
    } catch (error) {
      this.#thrown.push(error);
    }
    if (reply === OK) this.#pushField(this.#ok, reply);
    else this.#push(reply);
    return raises && reply instanceof ErrorReply ? lua.lua_error(state) : 1;
  }

  #text(index: number): string {
    return this.#fengari.to_jsstring(this.#lua.lua_tostring(this.#state, index));
  }

  #pushField(name: Uint8Array, text: string): void {
    this.#lua.lua_createtable(this.#state, 0, 1);
    this.#push(text);
    this.#lua.lua_setfield(this.#state, -2, name);
  }

  #push(value: AnyReply): void {
    const lua = this.#lua;
    const state = this.#state;
    if (typeof value === 'string') lua.lua_pushstring(state, this.#fengari.to_luastring(value));
    else if (typeof value === 'number') lua.lua_pushnumber(state, value);
    else if (value === null) lua.lua_pushboolean(state, false);
    else if (value instanceof ErrorReply) this.#pushField(this.#err, value.message);
    else {
      lua.lua_createtable(state, value.length, 0);
      value.forEach((part, at) => {
        this.#push(part);
        lua.lua_rawseti(state, -2, at + 1);
      });
    }
  }

  #field(name: Uint8Array): string | null {
    const text =
      this.#lua.lua_getfield(this.#state, -1, name) === this.#lua.LUA_TSTRING ? this.#text(-1) : null;
    this.#lua.lua_pop(this.#state, 1);
    return text;
  }

  /** The value on top of the stack as a reply. A list ends at its first nil. */
  #top(): AnyReply {
    const lua = this.#lua;
    const state = this.#state;
    const type = lua.lua_type(state, -1);
    if (type === lua.LUA_TSTRING) return this.#text(-1);
    if (type === lua.LUA_TNUMBER) return Math.trunc(lua.lua_tonumber(state, -1));
    if (type !== lua.LUA_TTABLE) return lua.lua_toboolean(state, -1) ? 1 : null;
    const parts: AnyReply[] = [];
    while (lua.lua_rawgeti(state, -1, parts.length + 1) !== lua.LUA_TNIL) {
      parts.push(this.#top());
      lua.lua_pop(state, 1);
    }
    lua.lua_pop(state, 1);
    if (parts.length > 0) return parts;
    const error = this.#field(this.#err);
    return error === null ? (this.#field(this.#ok) ?? parts) : new ErrorReply(error);
  }
}

/** Made by the first script, so that runs without scripts do not load fengari. */
let interpreter: Interpreter | null = null;

export function runLua(
  source: string,
  keys: readonly string[],
  args: readonly string[],
  call: Call,
): AnyReply {
  interpreter ??= new Interpreter();
  return interpreter.run(source, keys, args, call);
}
