FROM python:3.12-slim
RUN pip install --no-cache-dir torch
COPY train.py /app/
