// A client that asks for a second handshake in TLS 1.2. Go's TLS never does, so that this record is
// encrypted here, with the keys of the first handshake.

package main

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
)

const (
	// Where a hello has its random bytes: after the headers of record and message, and the version.
	randomAt     = recordHeaderBytes + 4 + 2
	randomBytes  = 32
	keyBytes     = 16
	saltBytes    = 4
	counterBytes = 8
	badRecordMac = 20
)

// renegotiate shakes hands, asks to do so again, and leaves at the answer.
func renegotiate(o options) map[string]float64 {
	config := trusting(o)
	config.MinVersion, config.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
	config.CipherSuites = []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256}
	hello := clientHello(config)[recordHeaderBytes:]
	return flood(o, 0, func(conn net.Conn) bool {
		client, server, err := agree(conn, config.Clone())
		if err != nil {
			return false
		}
		_, err = conn.Write(client.seal(hello))
		if answer, err := readRecord(conn); err == nil && answer[0] == alertRecord {
			must(server.checkAlert(answer))
		}
		return err == nil
	})
}

// direction has the key of one side, whose second record follows: the first one was Finished.
type direction struct {
	aead cipher.AEAD
	salt []byte
}

// overheard keeps what is read from a connection.
type overheard struct {
	net.Conn
	read bytes.Buffer
}

func (o *overheard) Read(into []byte) (int, error) {
	return io.TeeReader(o.Conn, &o.read).Read(into)
}

// agree shakes hands, and derives the keys as RFC 5246 says in 6.3.
func agree(conn net.Conn, config *tls.Config) (client, server direction, err error) {
	var keyLog bytes.Buffer
	config.KeyLogWriter = &keyLog
	heard := &overheard{Conn: conn}
	if err = tls.Client(heard, config).Handshake(); err != nil {
		return client, server, err
	}
	var clientRandom, master []byte
	_, err = fmt.Fscanf(&keyLog, "CLIENT_RANDOM %x %x", &clientRandom, &master)
	must(err)
	serverRandom := heard.read.Bytes()[randomAt : randomAt+randomBytes]
	seed := slices.Concat([]byte("key expansion"), serverRandom, clientRandom)
	mac := func(data []byte) []byte {
		hash := hmac.New(sha256.New, master)
		hash.Write(data)
		return hash.Sum(nil)
	}
	keys := append(mac(append(mac(seed), seed...)), mac(append(mac(mac(seed)), seed...))...)
	side := func(index int) direction {
		block, err := aes.NewCipher(keys[index*keyBytes:][:keyBytes])
		must(err)
		aead, err := cipher.NewGCM(block)
		must(err)
		return direction{aead, keys[2*keyBytes+index*saltBytes:][:saltBytes]}
	}
	return side(0), side(1), nil
}

func (d direction) seal(message []byte) []byte {
	counter := binary.BigEndian.AppendUint64(nil, 1)
	covered := slices.Concat(counter, recordHeader(handshakeRecord, len(message)))
	sealed := d.aead.Seal(nil, slices.Concat(d.salt, counter), message, covered)
	return slices.Concat(recordHeader(handshakeRecord, counterBytes+len(sealed)), counter, sealed)
}

// checkAlert fails where the broker has taken the request for garbage.
func (d direction) checkAlert(record []byte) error {
	body := record[recordHeaderBytes:]
	counter, sealed := body[:counterBytes], body[counterBytes:]
	covered := append(binary.BigEndian.AppendUint64(nil, 1), recordHeader(alertRecord, 2)...)
	alert, err := d.aead.Open(nil, slices.Concat(d.salt, counter), sealed, covered)
	if err == nil && alert[1] == badRecordMac {
		return fmt.Errorf("the broker could not decrypt the second ClientHello")
	}
	return err
}

func recordHeader(kind byte, size int) []byte {
	return binary.BigEndian.AppendUint16([]byte{kind, 3, 3}, uint16(size))
}
