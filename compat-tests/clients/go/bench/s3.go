// A plain S3 client, which `cargo xtask tiering` compares the broker with. It sends one request at
// a time to the store at --bootstrap, and does not sign the payload. --user and --password are the
// access key and the secret key.
//
//	bench s3-upload --count N --size B   puts N objects of B bytes from memory, and gets each back
//	bench s3-download --count N          gets these objects

package main

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"os"
	"strings"
	"time"
)

const (
	unsignedPayload = "UNSIGNED-PAYLOAD"
	signedHeaders   = "host;x-amz-content-sha256;x-amz-date"
	s3Timeout       = 2 * time.Minute
)

type s3Client struct {
	options
	http   http.Client
	buffer []byte
}

func newS3Client(o options) *s3Client {
	// Unlike the default transport, this one never uses a proxy.
	direct := http.Client{Transport: &http.Transport{}, Timeout: s3Timeout}
	return &s3Client{o, direct, payload(1 << 20)}
}

func s3Upload(o options) map[string]float64 {
	store, object := newS3Client(o), payload(o.size)
	var file *os.File
	if o.file != "" {
		var err error
		file, err = os.Open(o.file)
		must(err)
		defer file.Close()
	}
	ready()
	begin := time.Now()
	for number := range o.count {
		time.Sleep(time.Until(begin.Add(time.Duration(number+1) * o.every)))
		if file != nil {
			store.uploadVerified(number, file, object)
		} else {
			store.put(number, object)
			store.get(number, io.Discard)
		}
	}
	seconds := time.Since(begin).Seconds()
	return map[string]float64{"seconds": seconds, "bytes": float64(o.count * o.size)}
}

func s3Download(o options) map[string]float64 {
	store, received := newS3Client(o), int64(0)
	ready()
	begin := time.Now()
	for number := range o.count {
		received += store.get(number, io.Discard)
	}
	return map[string]float64{"seconds": time.Since(begin).Seconds(), "bytes": float64(received)}
}

// uploadVerified reads a part of a file into object, puts it, and compares what the store returns.
func (s *s3Client) uploadVerified(number int, file *os.File, object []byte) {
	length, err := file.ReadAt(object, int64(number*len(object)))
	if err != io.EOF {
		must(err)
	}
	s.put(number, object[:length])
	returned := crc32.New(castagnoli)
	s.get(number, returned)
	if returned.Sum32() != crc32.Checksum(object[:length], castagnoli) {
		must(fmt.Errorf("the store has changed object %d", number))
	}
}

func (s *s3Client) put(number int, object []byte) {
	must(s.send(http.MethodPut, number, bytes.NewReader(object)).Close())
}

// get writes an object to sink, and returns its size.
func (s *s3Client) get(number int, sink io.Writer) int64 {
	body := s.send(http.MethodGet, number, nil)
	defer body.Close()
	// The wrapper keeps io.Discard from reading with its own small buffer.
	size, err := io.CopyBuffer(struct{ io.Writer }{sink}, body, s.buffer)
	must(err)
	return size
}

func (s *s3Client) send(method string, number int, body io.Reader) io.ReadCloser {
	url := fmt.Sprintf("http://%s/%s/plain/%d", s.bootstrap, s.bucket, number)
	request, err := http.NewRequest(method, url, body)
	must(err)
	s.sign(request)
	response, err := s.http.Do(request)
	must(err)
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(response.Body)
		must(fmt.Errorf("%s %s: %s: %s", method, url, response.Status, text))
	}
	return response.Body
}

// sign adds the headers of AWS Signature Version 4 to a request without a query.
func (s *s3Client) sign(request *http.Request) {
	now := time.Now().UTC().Format("20060102T150405Z")
	scope := now[:8] + "/us-east-1/s3/aws4_request"
	headers := fmt.Sprintf("host:%s\nx-amz-content-sha256:%s\nx-amz-date:%s\n",
		request.URL.Host, unsignedPayload, now)
	canonical := strings.Join([]string{
		request.Method, request.URL.Path, "", headers, signedHeaders, unsignedPayload,
	}, "\n")
	text := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", now, scope, sha256.Sum256([]byte(canonical)))
	// Each result is the key of the next step, and the last one is the signature.
	signature := []byte("AWS4" + s.password)
	for _, part := range append(strings.Split(scope, "/"), text) {
		mac := hmac.New(sha256.New, signature)
		mac.Write([]byte(part))
		signature = mac.Sum(nil)
	}
	request.Header.Set("X-Amz-Date", now)
	request.Header.Set("X-Amz-Content-Sha256", unsignedPayload)
	request.Header.Set("Authorization", fmt.Sprintf(
		"AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%x",
		s.user, scope, signedHeaders, signature))
}
