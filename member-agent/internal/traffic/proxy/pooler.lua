
-- Follows targets.lua in a pod with a pooler. It pauses PgBouncer while the list of targets has a line "pause ID".

local console = "unix@" .. os.getenv("POOLER_SOCKET")
-- A pause ends after this time even if no agent is left to end it. PgBouncer's clients wait for 120 s at most.
local pause_limit_seconds = 60
local reload_seconds = 600

-- paused_for is the ID of the pause while PgBouncer holds new transactions and has no connection to the database.
local paused_for = ""
-- obstacle says why a requested pause has not taken effect. It continues a sentence about the pod.
local obstacle = ""

-- answer reads messages up to ReadyForQuery, and returns their contents.
local function answer(socket)
  local text = ""
  while true do
    local kind, length = string.unpack(">c1I4", assert(socket:receive(5)))
    if length > 4 then text = text .. assert(socket:receive(length - 4)) end
    if kind == "Z" then return text end
  end
end

-- command sends a command to PgBouncer's console, which needs no password from a process of the same user.
-- PAUSE is answered only after the drain, so nothing waits for that answer.
local function command(sql)
  local socket = core.tcp()
  socket:settimeout(2)
  local ok, result = pcall(function()
    assert(socket:connect(console))
    local startup = string.pack(">I4zzzzz", 0x30000, "user", "pgbouncer", "database", "pgbouncer", "")
    socket:send(string.pack(">I4", #startup + 4) .. startup)
    answer(socket)
    socket:send(string.pack(">c1I4z", "Q", #sql + 5, sql))
    if sql == "PAUSE" then return core.msleep(5) end
    return answer(socket)
  end)
  socket:close()
  return assert(ok, result) and result
end

local function is_paused() return command("SHOW STATE"):find("paused\0\0\0\3yes", 1, true) ~= nil end

-- has_applied is true once new connections go to the primary that the list names.
local function has_applied(text)
  local wanted = parse(text).primary
  for key in pairs(current.primary) do
    if not wanted[key] then return false end
  end
  return next(current.primary) ~= nil
end

local id, began = nil, 0
-- HAProxy may have restarted during a pause.
local may_be_paused = true
local reloaded = core.now().sec

local function reconcile()
  local text, now = read_targets() or "", core.now().sec
  local requested = text:match("\npause (%S+)\n")
  if requested and requested ~= id then id, began = requested, now end
  local within_limit = id and now - began < pause_limit_seconds
  if requested and within_limit then
    may_be_paused = true
    local paused = is_paused()
    if not paused then command("PAUSE") end
    local open = core.backends.primary:get_stats().scur
    paused_for = paused and open == 0 and requested or ""
    -- PgBouncer closes its idle connections as soon as it has received PAUSE.
    obstacle = paused and "waits for open transactions: " .. open or "has just asked PgBouncer to pause"
    return paused_for == ""
  end
  paused_for, obstacle = "", requested and "has ended the pause after its time limit" or ""
  if may_be_paused and (has_applied(text) or not within_limit) then
    if is_paused() then command("RESUME") end
    may_be_paused = false
  end
  if now - reloaded >= reload_seconds then -- for renewed certificates
    reloaded = now
    command("RELOAD")
  end
  return may_be_paused
end

core.register_task(function()
  local reported
  while true do
    local ok, urgent = pcall(reconcile)
    if not ok then
      paused_for, obstacle = "", "cannot control PgBouncer. See the log of its container haproxy"
      if urgent ~= reported then core.Warning("cannot control PgBouncer: " .. tostring(urgent)) end
    end
    reported = urgent
    core.msleep(ok and urgent and 10 or poll_milliseconds)
  end
end)

core.register_service("paused", "http", function(applet)
  applet:set_status(200)
  applet:add_header("content-length", #paused_for)
  applet:add_header("obstacle", obstacle)
  applet:start_response()
  applet:send(paused_for)
end)
