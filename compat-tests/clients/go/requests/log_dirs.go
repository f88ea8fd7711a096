// Moves between log directories, as far as a broker with one of them can be asked.

package main

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var logDirCases = []testCase{
	{kmsg.AlterReplicaLogDirs, "alter-log-dirs/refused", alterLogDirs, nil},
}

func logDirsRequest(path, topic string, partitions ...int32) *kmsg.AlterReplicaLogDirsRequest {
	asked := kmsg.NewAlterReplicaLogDirsRequestDirTopic()
	asked.Topic, asked.Partitions = topic, partitions
	dir := kmsg.NewAlterReplicaLogDirsRequestDir()
	dir.Dir, dir.Topics = path, append(dir.Topics, asked)
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	req.Dirs = append(req.Dirs, dir)
	return req
}

func alterLogDirs(r *run) {
	topic := r.topic("", 2)
	own := r.use(kmsg.NewPtrDescribeLogDirsRequest()).(*kmsg.DescribeLogDirsResponse).Dirs[0].Dir
	r.ask("where it is", logDirsRequest(own, topic, 0, 1, 1))
	r.ask("no such partition", logDirsRequest(own, topic, 0, 7))
	r.ask("no such topic", logDirsRequest(own, r.name+".none", 0))
	r.ask("a long name", logDirsRequest(own, strings.Repeat("x", 249), 0))
	r.ask("no such directory", logDirsRequest("/no/such/directory", topic, 0))
	r.ask("no path", logDirsRequest("", topic, 0))
	r.ask("no partitions", logDirsRequest(own, topic))
	twice := logDirsRequest("/no/such/directory", topic, 0)
	twice.Dirs = append(twice.Dirs, logDirsRequest(own, topic, 0).Dirs...)
	r.ask("twice", twice)
	r.ask("nothing", kmsg.NewPtrAlterReplicaLogDirsRequest())
}

func mayAlterLogDirs(r *run) {
	r.ask("to nowhere", logDirsRequest("/no/such/directory", "orders", 0))
}
