#!/bin/sh
# Produces with lua-resty-kafka inside nginx, as APISIX does. tests/clients/old_clients.rs has the
# commands. DEBIAN is the directory with the unpacked packages.
set -eu

bootstrap=$2
topic=$3
shift 4
directory=$(mktemp -d)
trap 'rm -r "$directory"' EXIT

cat >"$directory/nginx.conf" <<END
load_module $DEBIAN/usr/lib/nginx/modules/ndk_http_module.so;
load_module $DEBIAN/usr/lib/nginx/modules/ngx_http_lua_module.so;
daemon off;
master_process off;
error_log stderr;
pid $directory/pid;
events {}
http {
    access_log off;
    client_body_temp_path $directory;
    fastcgi_temp_path $directory;
    proxy_temp_path $directory;
    scgi_temp_path $directory;
    uwsgi_temp_path $directory;
    lua_package_path "$DEBIAN/usr/share/lua/5.1/?.lua;;";

    init_worker_by_lua_block {
        ngx.timer.at(0, function()
            local brokers = { { host = "${bootstrap%:*}", port = ${bootstrap##*:} } }
            local is_sent, problem = pcall(function()
                local producer = require("nginx.kafka.producer"):new(brokers, { request_timeout = 60000, socket_timeout = 60000 })
                for value in string.gmatch("$*", "%S+") do
                    assert(producer:send("$topic", nil, value))
                end
            end)
            io.stderr:write(problem or "")
            os.exit(is_sent and 0 or 1)
        end)
    }
}
END
LD_LIBRARY_PATH=$(printf '%s:' "$DEBIAN"/usr/lib/*-linux-gnu "$DEBIAN"/lib/*-linux-gnu)$DEBIAN \
    "$DEBIAN/usr/sbin/nginx" -e stderr -p "$directory" -c nginx.conf
