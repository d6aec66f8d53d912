// Sends a request and reads its reply in each protocol. An error means that no complete reply arrived.

package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// exchangeHTTP follows no redirect. Only the table can say whether the server had acted before it sent one.
func exchangeHTTP(output io.Writer, input *bufio.Reader, address string, op operation) (reply, error) {
	if _, err := io.WriteString(output, httpRequest(address, op)); err != nil {
		return reply{}, err
	}
	status, headers, err := readHead(input)
	for err == nil && status[0] == '1' {
		status, headers, err = readHead(input)
	}
	if err != nil {
		return reply{}, err
	}
	var content string
	switch {
	case status == "204" || status == "304":
	case strings.EqualFold(headers["transfer-encoding"], "chunked"):
		content, err = readChunks(input)
	case headers["content-length"] != "":
		content, err = readSized(input, headers["content-length"], 10)
	default:
		var bytes []byte
		bytes, err = io.ReadAll(io.LimitReader(input, maxReplyBytes))
		content = string(bytes)
	}
	return reply{status: status, location: headers["location"], body: normalize(content)}, err
}

func httpRequest(address string, op operation) string {
	method, rest := cutWord(table.text(op.kind))
	target, content := cutWord(rest)
	contentType, escape := "text/plain", verbatim
	if name, _, hasValue := strings.Cut(content, "="); isJSON(content) {
		contentType, escape = "application/json", inJSON
	} else if hasValue && !strings.ContainsAny(name, " \n") {
		contentType, escape = "application/x-www-form-urlencoded", inURL
	}
	content = op.fill(content, escape)
	headers := []string{"Host: " + address, "Connection: close"}
	if content != "" {
		headers = append(headers, "Content-Type: "+contentType)
	}
	if content != "" || method != "GET" {
		headers = append(headers, "Content-Length: "+strconv.Itoa(len(content)))
	}
	head := method + " " + op.fill(target, inURL) + " HTTP/1.1\r\n"
	given := ""
	for _, header := range table["headers"] {
		given += op.fill(header, verbatim) + "\r\n"
	}
	for _, header := range headers {
		if name, _, _ := strings.Cut(strings.ToLower(header), " "); !strings.Contains("\n"+strings.ToLower(given), "\n"+name) {
			head += header + "\r\n"
		}
	}
	return head + given + "\r\n" + content
}

func readHead(input *bufio.Reader) (status string, headers map[string]string, err error) {
	line, err := readLine(input)
	if line == "" && err != nil {
		return "", nil, err
	}
	version, rest := cutWord(line)
	if status, _ = cutWord(rest); !strings.HasPrefix(version, "HTTP/") || len(status) != 3 {
		return "", nil, fmt.Errorf("%s is not HTTP", reply{body: line})
	}
	headers = map[string]string{}
	for err == nil && line != "" {
		line, err = readLine(input)
		name, value, _ := strings.Cut(line, ":")
		headers[strings.ToLower(name)] = strings.TrimSpace(value)
	}
	return status, headers, err
}

func readChunks(input *bufio.Reader) (content string, err error) {
	for len(content) < maxReplyBytes {
		line, err := readLine(input)
		if err != nil {
			return "", err
		}
		size, _, _ := strings.Cut(line, ";")
		chunk, err := readSized(input, size, 16)
		if err != nil || chunk == "" {
			return content, err
		}
		content += chunk
		readLine(input)
	}
	return "", errTooLong
}

// exchangeRESP sends each word of the template as a bulk string.
func exchangeRESP(output io.Writer, input *bufio.Reader, op operation) (reply, error) {
	words := strings.Fields(op.fill(table.text(op.kind), verbatim))
	command := fmt.Sprintf("*%d\r\n", len(words))
	for _, word := range words {
		command += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
	}
	if _, err := io.WriteString(output, command); err != nil {
		return reply{}, err
	}
	text, err := readRESP(input)
	return reply{body: normalize(text)}, err
}

// readRESP returns a string or an integer as it is, an error with its "-", "(nil)", or the items of an array with spaces between.
func readRESP(input *bufio.Reader) (string, error) {
	line, err := readLine(input)
	switch {
	case err != nil:
		return "", err
	case line == "$-1" || line == "*-1" || line == "_":
		return "(nil)", nil
	case strings.HasPrefix(line, "+") || strings.HasPrefix(line, ":"):
		return line[1:], nil
	case strings.HasPrefix(line, "$"):
		text, err := readSized(input, line[1:], 10)
		if err == nil {
			_, err = readLine(input)
		}
		return text, err
	case strings.HasPrefix(line, "*"):
		var items []string
		count, err := strconv.Atoi(line[1:])
		for item := ""; err == nil && len(items) < count; items = append(items, item) {
			item, err = readRESP(input)
		}
		return strings.Join(items, " "), err
	}
	return line, nil
}

// exchangeLines cannot know how many lines a reply has, so it reads until they match a pattern.
func exchangeLines(output io.Writer, input *bufio.Reader, op operation) (reply, error) {
	if table["greeting"] != nil {
		isGreeting := func(answer reply) bool {
			_, isMatch := matchAny(table["greeting"], op, answer)
			return isMatch
		}
		if answer, err := readUntil(input, isGreeting); err != nil {
			return reply{}, err
		} else if !isGreeting(answer) {
			return reply{}, fmt.Errorf("%s does not match `greeting`", answer)
		}
	}
	template, escape := table.text(op.kind), verbatim
	if isJSON(template) {
		escape = inJSON
	}
	if _, err := io.WriteString(output, strings.TrimSuffix(op.fill(template, escape), "\n")+"\n"); err != nil {
		return reply{}, err
	}
	return readUntil(input, func(answer reply) bool { return classify(op, answer).outcome != unrecognized })
}

// readUntil returns whole lines only, unless the server has closed the connection. Part of a line could be part of a value.
func readUntil(input *bufio.Reader, isComplete func(reply) bool) (reply, error) {
	for text := ""; len(text) < maxReplyBytes; {
		line, err := input.ReadString('\n')
		if err == nil || err == io.EOF {
			text += line
		}
		answer := reply{body: normalize(text)}
		switch {
		case err == nil && !isComplete(answer):
		case err == nil || text != "":
			return answer, nil
		case line != "":
			return reply{}, fmt.Errorf("%s lacks a line break", reply{body: line})
		default:
			return reply{}, err
		}
	}
	return reply{}, errTooLong
}

var errTooLong = errors.New("the reply is too long")

func readLine(input *bufio.Reader) (string, error) {
	line, err := input.ReadString('\n')
	return strings.TrimRight(line, "\r\n"), err
}

func readSized(input *bufio.Reader, size string, base int) (string, error) {
	length, err := strconv.ParseUint(size, base, 32)
	if err != nil || length > maxReplyBytes {
		return "", fmt.Errorf("%q is no valid length", size)
	}
	bytes := make([]byte, length)
	_, err = io.ReadFull(input, bytes)
	return string(bytes), err
}
